//! Mutations without feedback. The series depends only on the seeds, so a run can be repeated on any machine.

/// Boundary values for lengths and counts, and the separators of the text formats.
const SPECIAL_BYTES: &[u8] = b"\0\x01\x7f\x80\xff\r\n /%<>&\"{}:,-.09";
const MUTATIONS_MAX: usize = 3;
const RUN_BYTES_MAX: usize = 16;

pub struct Mutator {
    seeds: Vec<Vec<u8>>,
    state: u64,
}

impl Mutator {
    pub fn new(seeds: Vec<Vec<u8>>) -> Self {
        Self { seeds, state: 0x2545_f491_4f6c_dd1d }
    }

    /// A seed with a few changes.
    pub fn next_input(&mut self) -> Vec<u8> {
        let seed = self.below(self.seeds.len());
        let mut input = self.seeds[seed].clone();
        for _ in 0..=self.below(MUTATIONS_MAX) {
            if !input.is_empty() {
                self.mutate(&mut input);
            }
        }
        input
    }

    fn mutate(&mut self, input: &mut Vec<u8>) {
        let at = self.below(input.len());
        let run = at..input.len().min(at + 1 + self.below(RUN_BYTES_MAX));
        let special = SPECIAL_BYTES[self.below(SPECIAL_BYTES.len())];
        match self.below(9) {
            0 => input[at] ^= 1 << self.below(8),
            1 => input[at] = input[at].wrapping_add([1, u8::MAX][self.below(2)]),
            2 => input[at] = special,
            3 => input.insert(at, special),
            4 => input[run].fill([0, u8::MAX][self.below(2)]),
            5 => drop(input.drain(run)),
            6 => {
                let repeated = input[run].repeat(1 << self.below(6));
                input.splice(at..at, repeated);
            }
            7 => {
                let other = self.below(self.seeds.len());
                let start = self.below(self.seeds[other].len() + 1);
                input.splice(run, self.seeds[other][start..].iter().copied().take(RUN_BYTES_MAX));
            }
            _ => input.truncate(at),
        }
    }

    /// Marsaglia's xorshift. The generators in `rand` may change their output between releases.
    fn below(&mut self, end: usize) -> usize {
        self.state ^= self.state << 13;
        self.state ^= self.state >> 7;
        self.state ^= self.state << 17;
        ((self.state >> 16) % end as u64) as usize
    }
}

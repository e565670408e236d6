//! Durations and sizes in the largest unit that is exact, such as `12 h` or `1 TiB`.

const TIMES_MS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1000), ("ms", 1)];
const SIZES: [(&str, u64); 9] = [
    ("TiB", 1 << 40),
    ("TB", 1_000_000_000_000),
    ("GiB", 1 << 30),
    ("GB", 1_000_000_000),
    ("MiB", 1 << 20),
    ("MB", 1_000_000),
    ("KiB", 1 << 10),
    ("kB", 1000),
    ("bytes", 1),
];

/// `unit` is the symbol of the setting's unit.
pub fn shown(value: &str, unit: &str) -> String {
    let plain = || format!("{value} {unit}").trim_end().to_owned();
    let Ok(number) = value.parse::<u64>() else { return value.to_owned() };
    let (units, number, ending): (&[(&str, u64)], _, _) = match unit {
        "ms" => (&TIMES_MS, Some(number), ""),
        "s" => (&TIMES_MS, number.checked_mul(1000), ""),
        "bytes" => (&SIZES, Some(number), ""),
        "bytes/s" => (&SIZES, Some(number), "/s"),
        _ => return plain(),
    };
    let Some(number) = number.filter(|number| *number > 0) else { return plain() };
    match units.iter().find(|(_, size)| number.is_multiple_of(*size)) {
        Some((name, size)) => format!("{} {name}{ending}", number / size),
        None => plain(),
    }
}

//! The layers that are CMS containers. The container's own type selects the layer, because `smime-type` is often missing or wrong.

use flate2::{Decompress, FlushDecompress, Status};
use flotilla_ber::{Decoder, Element, Event, Head};

use super::entity::Entity;
use super::signed::SignedEntity;
use super::{Stage, State};
use crate::algorithms::Compression;
use crate::cms::envelope::Envelope;
use crate::cms::oid;
use crate::error::Cause;
use crate::mime::TransferDecoder;

/// Small files may compress by any factor.
const FREE_INFLATION_BYTES: u64 = 16 * 1024 * 1024;
const INFLATION_BUFFER_BYTES: usize = 32 * 1024;

pub(super) struct Container {
    transfer: TransferDecoder,
    buffer: Vec<u8>,
    structure: Structure,
}

#[derive(Default)]
struct Structure {
    decoder: Decoder,
    layer: Option<Layer>,
}

enum Layer {
    Encrypted(Box<Decryption>),
    Compressed(Box<Inflation>),
    Signed(SignedEntity),
}

impl Container {
    pub(super) fn new() -> Self {
        Self { transfer: TransferDecoder::Ber, buffer: Vec::new(), structure: Structure::default() }
    }
}

impl Stage for Container {
    fn push(&mut self, bytes: &[u8], state: &mut State) -> Result<(), Cause> {
        self.structure.push(self.transfer.push(bytes, &mut self.buffer)?, state)
    }

    fn finish(&mut self, state: &mut State) -> Result<(), Cause> {
        self.structure.push(&self.transfer.finish()?, state)?;
        let root = self.structure.decoder.finish()?;
        let container = root.child(1)?.child(0)?;
        match self.structure.layer.as_mut().ok_or(Cause::Malformed("a CMS container has no content"))? {
            Layer::Encrypted(decryption) => decryption.finish(container, state),
            Layer::Compressed(inflation) => inflation.finish(state),
            Layer::Signed(content) => content.finish(container, state),
        }
    }
}

impl Structure {
    fn push(&mut self, mut bytes: &[u8], state: &mut State) -> Result<(), Cause> {
        while let Some(event) = self.decoder.next_event(&mut bytes)? {
            match (event, &mut self.layer) {
                (Event::Content(bytes), Some(Layer::Encrypted(decryption))) => decryption.push(bytes, state)?,
                (Event::Content(bytes), Some(Layer::Compressed(inflation))) => inflation.push(bytes, state)?,
                (Event::Content(bytes), Some(Layer::Signed(content))) => content.push(bytes, state)?,
                _ => self.layer = Some(Layer::new(&self.decoder.head()?, state)?),
            }
        }
        Ok(())
    }
}

impl Layer {
    /// Each layer may occur once, which bounds the depth of a message.
    fn new(head: &Head<'_>, state: &mut State) -> Result<Self, Cause> {
        let is_encrypted = [oid::ENVELOPED_DATA, oid::AUTH_ENVELOPED_DATA].contains(&head.kind);
        if state.is_outermost() {
            state.is_envelope = is_encrypted;
        }
        match head.kind {
            _ if is_encrypted && !state.is_outermost() => {
                Err(Cause::Unsupported("encryption inside another layer".to_owned()))
            }
            _ if is_encrypted => {
                let envelope = Envelope::open(head, &state.keys.ours, &state.policy)?;
                state.encryption = Some(envelope.encryption.clone());
                Ok(Self::Encrypted(Box::new(Decryption {
                    envelope,
                    buffer: Vec::new(),
                    entity: Ok(Entity::default()),
                })))
            }
            oid::COMPRESSED_DATA => {
                let algorithm = head.container.child(1)?.kind()?;
                if algorithm != oid::ZLIB {
                    return Err(oid::unsupported("the compression", algorithm));
                }
                if state.compression.replace(Compression::BeforeSigning).is_some() {
                    return Err(Cause::Unsupported("compression inside compression".to_owned()));
                }
                let zlib = Decompress::new(true);
                let buffer = vec![0; INFLATION_BUFFER_BYTES];
                Ok(Self::Compressed(Box::new(Inflation {
                    zlib,
                    buffer,
                    is_complete: false,
                    entity: Entity::default(),
                })))
            }
            oid::SIGNED_DATA => {
                let announced = head.container.child(1)?.children.iter().filter_map(|digest| oid::digest(digest).ok());
                Ok(Self::Signed(SignedEntity::new(announced.map(|digest| digest.to_string()).collect(), state)?))
            }
            other => Err(oid::unsupported("the container", other)),
        }
    }
}

struct Decryption {
    envelope: Envelope,
    buffer: Vec<u8>,
    /// After a failure inside, decryption continues to the end. The padding or the tag then shows whether the key was the cause.
    entity: Result<Entity, Cause>,
}

impl Decryption {
    fn push(&mut self, bytes: &[u8], state: &mut State) -> Result<(), Cause> {
        self.envelope.cipher.push(bytes, &mut self.buffer).map_err(|_| Cause::Undecryptable)?;
        self.pass_on(state);
        Ok(())
    }

    fn pass_on(&mut self, state: &mut State) {
        if let Ok(entity) = &mut self.entity
            && let Err(cause) = entity.push(&self.buffer, state)
        {
            self.entity = Err(cause);
        }
    }

    /// The signature is checked even if the padding is wrong, so that both failures take the same time.
    fn finish(&mut self, container: &Element, state: &mut State) -> Result<(), Cause> {
        let (last, is_intact) = self.envelope.finish(container)?;
        self.buffer = last;
        self.pass_on(state);
        let inside = self.entity.as_mut().map_err(|cause| cause.clone()).and_then(|entity| entity.finish(state));
        if is_intact { inside } else { Err(Cause::Undecryptable) }
    }
}

struct Inflation {
    zlib: Decompress,
    buffer: Vec<u8>,
    is_complete: bool,
    entity: Entity,
}

impl Inflation {
    fn push(&mut self, mut bytes: &[u8], state: &mut State) -> Result<(), Cause> {
        while !self.is_complete {
            let read = self.zlib.total_in();
            let written = self.zlib.total_out();
            let status = self.zlib.decompress(bytes, &mut self.buffer, FlushDecompress::None);
            self.is_complete = status.map_err(|_| Cause::Decompression)? == Status::StreamEnd;
            let read = (self.zlib.total_in() - read) as usize;
            let written = (self.zlib.total_out() - written) as usize;
            let factor = state.policy.inflation_max;
            if self.zlib.total_out().saturating_sub(FREE_INFLATION_BYTES)
                > self.zlib.total_in().saturating_mul(factor.into())
            {
                return Err(Cause::Inflation(factor));
            }
            self.entity.push(&self.buffer[..written], state)?;
            bytes = &bytes[read..];
            if read == 0 && written == 0 {
                break;
            }
        }
        if bytes.is_empty() { Ok(()) } else { Err(Cause::Decompression) }
    }

    fn finish(&mut self, state: &mut State) -> Result<(), Cause> {
        if self.is_complete { self.entity.finish(state) } else { Err(Cause::Decompression) }
    }
}

//! The layout of a row of the activity log.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::added::{Added, OptionWith};
use super::packed_file::{pack, unpack};
use super::tail::{WithTail, hash_tail};
use crate::tracking::{Activity, ActivityKind};

/// The fields of [`Activity`] that the frozen layout lacks.
#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Tail {}

impl Serialize for Activity {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { account, kind, protocol, remote, path, target, bytes, fetched, failure, at_ms, login, client, file } =
            self;
        let packed = file.as_deref().map(pack);
        let target = packed.as_ref().or(target.as_ref());
        let fetched = Added(client.as_deref()).stored_with(fetched);
        let failure = WithTail::new::<_, S::Error>(Added::of(login).stored_with(failure), &Tail {})?;
        (account, kind, protocol, remote, path, target, bytes, fetched, failure, at_ms).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Activity {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (account, kind, protocol, remote, path, target, bytes, fetched, failure, at_ms) =
            Deserialize::deserialize(deserializer)?;
        let (failure, Tail {}) = WithTail::split::<_, D::Error>(failure)?;
        let (failure, login) = OptionWith::split_or_default(failure);
        let (fetched, client) = OptionWith::split(fetched);
        let has_file = matches!(kind, ActivityKind::Download | ActivityKind::Receive);
        let file = Option::<String>::as_deref(&target).filter(|_| has_file).and_then(unpack).map(Box::new);
        let target = target.filter(|_| file.is_none());
        Ok(Self { account, kind, protocol, remote, path, target, bytes, fetched, failure, at_ms, login, client, file })
    }
}

impl Hash for Activity {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { account, kind, protocol, remote, path, target, bytes, fetched, failure, at_ms, login, client, file } =
            self;
        let packed = file.as_deref().map(pack);
        let target = packed.as_ref().or(target.as_ref());
        (account, kind, protocol, remote, path, target, bytes, fetched, failure, at_ms).hash(hasher);
        (Added::of(login), Added(client.as_deref())).hash(hasher);
        hash_tail(&Tail {}, hasher);
    }
}

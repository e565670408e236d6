//! Enums whose variants have fixed numbers, so that they can be regrouped and retired without changing any bytes.
//!
//! Postcard writes a variant as its position. [`numbered!`] replaces the position by the number from a table. A variant may also hold a
//! whole enum, a *part*, whose variants are written as if they belonged to the outer enum. JSON has the variant's name, as usual.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::{EnumAccessDeserializer, StrDeserializer};
use serde::de::{self, DeserializeSeed, EnumAccess, VariantAccess, Visitor};
use serde::ser::{self, Impossible};
use serde::{Deserializer, Serialize, Serializer};

/// Implemented by [`numbered!`].
pub(crate) trait Numbered: Sized {
    /// The number and the name of each variant.
    const VARIANTS: &[(u32, &str)];

    /// The variant's entry in [`Self::VARIANTS`].
    fn variant(&self) -> (u32, &'static str);

    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error>;

    fn read_fields<'de, V: VariantAccess<'de>>(number: u32, fields: V) -> Result<Self, V::Error>;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_enum("", &[], EnumVisitor(PhantomData))
    }
}

/// Gives numbers to the enum's own variants, and then to those of each part. The compiler reports a missing or a repeated one.
///
/// The enum derives serde's traits with `#[serde(remote = "Self")]`, and marks the variants that hold parts with `#[serde(skip)]`.
macro_rules! numbered {
    (
        $enum:ident { $($own:ident = $own_number:literal,)+ }
        $($holder:ident($part:ident) { $($variant:ident = $number:literal,)+ })*
    ) => {
        impl $crate::numbered::Numbered for $enum {
            const VARIANTS: &[(u32, &str)] = &[$(($own_number, stringify!($own)),)+ $($(($number, stringify!($variant)),)+)*];

            fn variant(&self) -> (u32, &'static str) {
                match self {
                    $(Self::$own { .. } => ($own_number, stringify!($own)),)+
                    $($(Self::$holder($part::$variant { .. }) => ($number, stringify!($variant)),)+)*
                }
            }

            fn write<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let serializer = $crate::numbered::Renumbering { number: self.variant().0, serializer };
                $(if let Self::$holder(part) = self {
                    return serde::Serialize::serialize(part, serializer);
                })*
                Self::serialize(self, serializer)
            }

            fn read_fields<'de, V: serde::de::VariantAccess<'de>>(number: u32, fields: V) -> Result<Self, V::Error> {
                use $crate::numbered::by_name;
                match number {
                    $($own_number => Self::deserialize(by_name(stringify!($own), fields)),)+
                    $($($number => {
                        <$part as serde::Deserialize>::deserialize(by_name(stringify!($variant), fields)).map(Self::$holder)
                    })+)*
                    _ => Err(serde::de::Error::custom(format_args!("there is no variant number {number}"))),
                }
            }
        }

        $(impl From<$part> for $enum {
            fn from(part: $part) -> Self {
                Self::$holder(part)
            }
        })*
    };
}

/// Implements serde's traits for a [`Numbered`] enum.
macro_rules! serde_by_number {
    ($enum:ident) => {
        impl serde::Serialize for $enum {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                $crate::numbered::Numbered::write(self, serializer)
            }
        }

        impl<'de> serde::Deserialize<'de> for $enum {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                $crate::numbered::Numbered::read(deserializer)
            }
        }
    };
}

pub(crate) use {numbered, serde_by_number};

struct EnumVisitor<T>(PhantomData<T>);

impl<'de, T: Numbered> Visitor<'de> for EnumVisitor<T> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an enum")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<T, A::Error> {
        let (number, fields) = access.variant_seed(NumberIn(T::VARIANTS))?;
        T::read_fields(number, fields)
    }
}

/// Reads a variant's number, or looks it up by the variant's name.
struct NumberIn(&'static [(u32, &'static str)]);

impl<'de> DeserializeSeed<'de> for NumberIn {
    type Value = u32;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<u32, D::Error> {
        deserializer.deserialize_identifier(self)
    }
}

impl Visitor<'_> for NumberIn {
    type Value = u32;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the number or the name of a variant")
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<u32, E> {
        u32::try_from(number).map_err(E::custom)
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<u32, E> {
        let variant = self.0.iter().find(|(_, known)| *known == name);
        variant.map(|(number, _)| *number).ok_or_else(|| E::custom(format_args!("unknown variant `{name}`")))
    }
}

/// A variant whose number has been read. Derived code finds it by its name.
pub(crate) struct NamedVariant<V> {
    name: &'static str,
    fields: V,
}

pub(crate) fn by_name<V>(name: &'static str, fields: V) -> EnumAccessDeserializer<NamedVariant<V>> {
    EnumAccessDeserializer::new(NamedVariant { name, fields })
}

impl<'de, V: VariantAccess<'de>> EnumAccess<'de> for NamedVariant<V> {
    type Error = V::Error;
    type Variant = V;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, V), V::Error> {
        Ok((seed.deserialize(StrDeserializer::<V::Error>::new(self.name))?, self.fields))
    }
}

/// Passes one variant on to `serializer`, with `number` in place of its position.
pub(crate) struct Renumbering<S> {
    pub(crate) number: u32,
    pub(crate) serializer: S,
}

type Name = &'static str;

/// The methods of [`Serializer`] that an enum never calls.
macro_rules! refuse {
    ($($method:ident$(<$value:ident>)?($($argument:ty),*) -> $answer:ident;)*) => {$(
        fn $method$(<$value: ?Sized + Serialize>)?(self, $(_: $argument),*) -> Result<Self::$answer, S::Error> {
            Err(ser::Error::custom("only the variants of an enum have numbers"))
        }
    )*};
}

impl<S: Serializer> Serializer for Renumbering<S> {
    type Ok = S::Ok;
    type Error = S::Error;
    type SerializeTupleVariant = S::SerializeTupleVariant;
    type SerializeStructVariant = S::SerializeStructVariant;
    type SerializeSeq = Impossible<S::Ok, S::Error>;
    type SerializeTuple = Self::SerializeSeq;
    type SerializeTupleStruct = Self::SerializeSeq;
    type SerializeMap = Self::SerializeSeq;
    type SerializeStruct = Self::SerializeSeq;

    fn serialize_unit_variant(self, name: Name, _: u32, variant: Name) -> Result<S::Ok, S::Error> {
        self.serializer.serialize_unit_variant(name, self.number, variant)
    }

    fn serialize_newtype_variant<T: ?Sized + Serialize>(
        self,
        name: Name,
        _: u32,
        variant: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.serializer.serialize_newtype_variant(name, self.number, variant, value)
    }

    fn serialize_tuple_variant(
        self,
        name: Name,
        _: u32,
        variant: Name,
        length: usize,
    ) -> Result<S::SerializeTupleVariant, S::Error> {
        self.serializer.serialize_tuple_variant(name, self.number, variant, length)
    }

    fn serialize_struct_variant(
        self,
        name: Name,
        _: u32,
        variant: Name,
        length: usize,
    ) -> Result<S::SerializeStructVariant, S::Error> {
        self.serializer.serialize_struct_variant(name, self.number, variant, length)
    }

    refuse! {
        serialize_bool(bool) -> Ok; serialize_char(char) -> Ok; serialize_str(&str) -> Ok; serialize_bytes(&[u8]) -> Ok;
        serialize_i8(i8) -> Ok; serialize_i16(i16) -> Ok; serialize_i32(i32) -> Ok; serialize_i64(i64) -> Ok;
        serialize_u8(u8) -> Ok; serialize_u16(u16) -> Ok; serialize_u32(u32) -> Ok; serialize_u64(u64) -> Ok;
        serialize_f32(f32) -> Ok; serialize_f64(f64) -> Ok;
        serialize_none() -> Ok; serialize_some<T>(&T) -> Ok; serialize_unit() -> Ok;
        serialize_unit_struct(Name) -> Ok; serialize_newtype_struct<T>(Name, &T) -> Ok;
        serialize_seq(Option<usize>) -> SerializeSeq; serialize_map(Option<usize>) -> SerializeMap;
        serialize_tuple(usize) -> SerializeTuple; serialize_tuple_struct(Name, usize) -> SerializeTupleStruct;
        serialize_struct(Name, usize) -> SerializeStruct;
    }
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(remote = "Self")]
    enum Whole {
        #[serde(skip)]
        Held(Part),
        Plain,
        Fields {
            count: u8,
        },
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Part {
        One(u8),
        Two(u8, u8),
    }

    numbered! {
        Whole { Plain = 7, Fields = 0, }
        Held(Part) { One = 300, Two = 2, }
    }
    serde_by_number!(Whole);

    #[test]
    fn a_variant_is_written_with_its_number_or_its_name() {
        for (value, bytes, json) in [
            (Whole::Plain, &[7][..], r#""Plain""#),
            (Whole::Fields { count: 9 }, &[0, 9], r#"{"Fields":{"count":9}}"#),
            (Part::One(9).into(), &[0xac, 2, 9], r#"{"One":9}"#),
            (Part::Two(8, 9).into(), &[2, 8, 9], r#"{"Two":[8,9]}"#),
        ] {
            assert_eq!(postcard::to_vec(&value).unwrap(), bytes);
            assert_eq!(postcard::from_bytes::<Whole>(bytes).unwrap(), value);
            assert_eq!(serde_json::to_string(&value).unwrap(), json);
            assert_eq!(serde_json::from_str::<Whole>(json).unwrap(), value);
        }
    }

    #[test]
    fn unknown_variants_are_refused() {
        assert!(postcard::from_bytes::<Whole>(&[1, 9]).is_err());
        assert!(serde_json::from_str::<Whole>(r#"{"Held":{"One":9}}"#).is_err());
    }
}

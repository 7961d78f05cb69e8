use corosync_cmap::ValueType;

/// The types, by the names that `corosync-cmapctl` has for them.
pub(super) const TYPES: [(&str, ValueType); 12] = [
    ("i8", ValueType::I8),
    ("u8", ValueType::U8),
    ("i16", ValueType::I16),
    ("u16", ValueType::U16),
    ("i32", ValueType::I32),
    ("u32", ValueType::U32),
    ("i64", ValueType::I64),
    ("u64", ValueType::U64),
    ("flt", ValueType::F32),
    ("dbl", ValueType::F64),
    ("str", ValueType::String),
    ("bin", ValueType::Binary),
];

/// The type with a name.
pub(super) fn named(name: &str) -> Result<ValueType, String> {
    let found = TYPES.iter().find(|(other, _)| *other == name);
    let names = || format!("a type is one of {}", TYPES.map(|(name, _)| name).join(", "));
    found.map(|(_, value_type)| *value_type).ok_or_else(names)
}

/// The name of a type. One that libcmap does not know is called by its number.
pub(super) fn name(value_type: ValueType) -> String {
    let found = TYPES.iter().find(|(_, other)| *other == value_type);
    found.map_or_else(|| value_type.code().to_string(), |(name, _)| (*name).into())
}

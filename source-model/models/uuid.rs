// Library model of `uuid` 1.30. It has only signatures.

#[signatures] impl uuid::Uuid {
    fn new_v4() -> Self {} fn now_v7() -> Self {} fn nil() -> Self {} fn from_bytes() -> Self {} fn from_u128() -> Self {}
    fn parse_str() -> Result<Self, uuid::Error> {} fn from_slice() -> Result<Self, uuid::Error> {} fn as_bytes() -> &[u8] {}
    fn simple() -> uuid::fmt::Simple {}
}

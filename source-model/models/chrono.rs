// Library model of `chrono` 0.4. It has only signatures.

#[signatures] impl chrono::Utc { fn now() -> chrono::DateTime<Self> {} }
#[signatures] impl chrono::Local { fn now() -> chrono::DateTime<Self> {} }
#[signatures] impl chrono::DateTime {
    fn with_timezone() -> chrono::DateTime {} fn parse_from_rfc3339() -> Result<Self, chrono::ParseError> {} fn from_timestamp() -> Option<Self> {}
    fn from_timestamp_millis() -> Option<Self> {} fn checked_add_signed() -> Option<Self> {} fn checked_sub_signed() -> Option<Self> {}
    fn format() -> chrono::format::DelayedFormat {} fn to_rfc3339() -> String {} fn timestamp() -> i64 {} fn timestamp_millis() -> i64 {}
    fn date_naive() -> chrono::NaiveDate {} fn signed_duration_since() -> chrono::TimeDelta {}
}

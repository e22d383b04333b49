// Library model of `serde_json` 1.0. It has only signatures.

pub type Result<T> = std::result::Result<T, serde_json::Error>;
#[signatures] impl serde_json {
    fn from_str<T>() -> Result<T> {} fn from_slice<T>() -> Result<T> {} fn from_value<T>() -> Result<T> {} fn from_reader<R, T>() -> Result<T> {}
    fn to_value() -> Result<serde_json::Value> {} fn to_string() -> Result<String> {} fn to_string_pretty() -> Result<String> {}
    fn to_vec() -> Result<Vec<u8>> {} fn to_vec_pretty() -> Result<Vec<u8>> {} fn to_writer() -> Result<()> {} fn to_writer_pretty() -> Result<()> {}
}
#[signatures] impl serde_json::Value {
    fn get() -> Option<&Self> {} fn pointer() -> Option<&Self> {} fn get_mut() -> Option<&mut Self> {} fn pointer_mut() -> Option<&mut Self> {}
    fn index() -> &Self {} fn take() -> Self {} fn as_object() -> Option<&serde_json::Map> {} fn as_object_mut() -> Option<&mut serde_json::Map> {}
    fn as_array() -> Option<&Vec<Self>> {} fn as_array_mut() -> Option<&mut Vec<Self>> {} fn as_str() -> Option<&str> {}
    fn as_bool() -> Option<bool> {} fn as_u64() -> Option<u64> {} fn as_i64() -> Option<i64> {} fn as_f64() -> Option<f64> {}
    fn Object(map: serde_json::Map) -> Self {} fn Array(items: Vec<Self>) -> Self {} fn String(text: String) -> Self {}
    fn Number(number: serde_json::Number) -> Self {} fn Bool(value: bool) -> Self {}
}
#[signatures] impl serde_json::Number {
    fn as_u64() -> Option<u64> {} fn as_i64() -> Option<i64> {} fn as_f64() -> Option<f64> {} fn from_f64() -> Option<Self> {}
}
#[signatures] impl serde_json::Map {
    fn get() -> Option<&serde_json::Value> {} fn get_mut() -> Option<&mut serde_json::Value> {} fn remove() -> Option<serde_json::Value> {}
    fn insert() -> Option<serde_json::Value> {} fn entry() -> serde_json::map::Entry {}
    fn iter() -> impl Iterator<Item = (&String, &serde_json::Value)> {} fn iter_mut() -> impl Iterator<Item = (&String, &mut serde_json::Value)> {}
    fn into_iter() -> impl Iterator<Item = (String, serde_json::Value)> {} fn keys() -> impl Iterator<Item = &String> {}
    fn values() -> impl Iterator<Item = &serde_json::Value> {} fn values_mut() -> impl Iterator<Item = &mut serde_json::Value> {}
}
#[signatures] impl serde_json::map::Entry { fn or_insert() -> &mut serde_json::Value {} fn or_insert_with() -> &mut serde_json::Value {} }

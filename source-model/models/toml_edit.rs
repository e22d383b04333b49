// Library model of `toml_edit` 0.25. It has only signatures.

#[signatures] impl toml_edit::DocumentMut {
    fn get() -> Option<&toml_edit::Item> {} fn get_mut() -> Option<&mut toml_edit::Item> {} fn index() -> &toml_edit::Item {}
    fn remove() -> Option<toml_edit::Item> {} fn insert() -> Option<toml_edit::Item> {} fn iter() -> impl Iterator<Item = (&str, &toml_edit::Item)> {}
    fn as_table() -> &toml_edit::Table {} fn as_table_mut() -> &mut toml_edit::Table {}
}
#[signatures] impl toml_edit::Table {
    fn get() -> Option<&toml_edit::Item> {} fn get_mut() -> Option<&mut toml_edit::Item> {} fn index() -> &toml_edit::Item {}
    fn remove() -> Option<toml_edit::Item> {} fn insert() -> Option<toml_edit::Item> {} fn iter() -> impl Iterator<Item = (&str, &toml_edit::Item)> {}
}
#[signatures] impl toml_edit::Item {
    fn get() -> Option<&toml_edit::Item> {} fn get_mut() -> Option<&mut toml_edit::Item> {} fn index() -> &toml_edit::Item {}
    fn as_str() -> Option<&str> {} fn as_bool() -> Option<bool> {} fn as_integer() -> Option<i64> {} fn as_array() -> Option<&toml_edit::Array> {}
    fn as_table() -> Option<&toml_edit::Table> {} fn as_table_mut() -> Option<&mut toml_edit::Table> {}
    fn as_table_like() -> Option<&dyn toml_edit::TableLike> {} fn as_table_like_mut() -> Option<&mut dyn toml_edit::TableLike> {}
}

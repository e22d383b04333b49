//! The macros that declare items of the C library.
//!
//! The scheduler has no dependencies, so that it builds without a registry. A build of its tests
//! compares each declaration with that of the `libc` crate.

/// Declares constants of one type.
macro_rules! constants {
    ($type:ty: $($name:ident = $value:expr),* $(,)?) => {$(
        pub(crate) const $name: $type = $value;
        #[cfg(test)]
        const _: () = assert!($name == libc::$name);
    )*};
}

/// Declares a structure. The fields after `..` only take up space.
macro_rules! structure {
    ($name:ident { $($field:ident: $type:ty,)* $(..$rest:ty)? }) => {
        #[repr(C)]
        #[derive(Clone, Copy)]
        pub(crate) struct $name {
            $(pub(crate) $field: $type,)*
            $(rest: $rest,)?
        }
        #[cfg(test)]
        const _: () = {
            assert!(size_of::<$name>() == size_of::<libc::$name>());
            assert!(align_of::<$name>() == align_of::<libc::$name>());
            $(assert!(std::mem::offset_of!($name, $field) == std::mem::offset_of!(libc::$name, $field));)*
        };
    };
}

/// Makes a build of the tests fail unless the C function `$name` has this signature.
macro_rules! assert_signature {
    ($name:ident($($type:ty),*) -> $result:ty) => {
        #[cfg(test)]
        const _: () = {
            use libc::*;
            let _: unsafe extern "C" fn($($type),*) -> $result = $name;
        };
    };
}

/// Declares functions.
macro_rules! functions {
    ($(fn $name:ident($($parameter:ident: $type:ty),*) -> $result:ty;)*) => {$(
        unsafe extern "C" {
            pub(crate) fn $name($($parameter: $type),*) -> $result;
        }
        assert_signature!($name($($type),*) -> $result);
    )*};
}

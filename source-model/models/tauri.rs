// Library model of `tauri` 2.13. The way to managed state, and to the async runtime.

#[hollow] pub struct State<T>;
impl<T> State<T> { #[same] #[passive] pub fn inner(&self) -> &T {} #[same] pub fn clone(&self) -> State<T> {} }
impl<T> Deref for State<T> { type Target = T; }
pub mod async_runtime {
    pub use tokio::sync::mpsc::{Receiver, Sender, channel};
    pub use tokio::sync::{Mutex, RwLock};
    // The real ones wrap these.
    pub use tokio::task::{JoinHandle, spawn, spawn_blocking};
    #[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {}
}
#[signatures] impl tauri::App { fn state<T>() -> State<T> {} fn try_state<T>() -> Option<State<T>> {} fn app_handle() -> &tauri::AppHandle {} }
#[signatures] impl tauri::AppHandle { fn state<T>() -> State<T> {} fn try_state<T>() -> Option<State<T>> {} fn app_handle() -> &tauri::AppHandle {} }
#[signatures] impl tauri::Window { fn state<T>() -> State<T> {} fn try_state<T>() -> Option<State<T>> {} fn app_handle() -> &tauri::AppHandle {} }
#[signatures] impl tauri::WebviewWindow {
    fn state<T>() -> State<T> {} fn try_state<T>() -> Option<State<T>> {} fn app_handle() -> &tauri::AppHandle {}
}

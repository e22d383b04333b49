// Library model of `threadpool` 1.8. A pool is a shared handle.

pub struct ThreadPool;
impl ThreadPool {
    pub fn new(n: usize) -> ThreadPool {} pub fn with_name(name: String, n: usize) -> ThreadPool {} #[same] pub fn clone(&self) -> ThreadPool {}
    #[spawn] pub fn execute<F: FnOnce()>(&self, job: F) {}
    pub fn join(&self) {}
}
#[signatures] impl threadpool::Builder {
    fn num_threads() -> Self {} fn thread_name() -> Self {} fn thread_stack_size() -> Self {} fn build() -> ThreadPool {}
}

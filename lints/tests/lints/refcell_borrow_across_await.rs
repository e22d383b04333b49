//! Tests of `refcell-borrow-across-await`.

use crate::marked::check;

#[test]
fn a_borrow_needs_a_conflicting_one() {
    check(
        "refcell-borrow-across-await",
        r"
use std::cell::RefCell;
pub struct Ui { items: RefCell<u32>, names: RefCell<u32>, lock: tokio::sync::Mutex<u32> }
impl Ui {
    pub fn add(&self) { *self.items.borrow_mut() += 1; self.names.try_borrow_mut(); }
    pub async fn show(&self) {
        let items = self.items.borrow();
        other::draw().await; //~ warn another task
        other::draw().await;
    }
    pub async fn list(&self) {
        let (names, guard) = (self.names.borrow(), self.lock.lock().await);
        other::draw().await;
    }
    pub async fn alone(&mut self) {
        let items = self.items.borrow();
        other::draw().await;
    }
}
pub async fn lent(cell: &RefCell<u8>) {
    let value = cell.borrow();
    other::draw().await; //~ warn a caller
}
async fn private(cell: &RefCell<u16>) {
    let value = cell.borrow();
    other::draw().await;
}
pub async fn caller() { private(&RefCell::new(1)).await; }
",
    );
}

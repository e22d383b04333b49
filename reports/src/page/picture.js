// Marks parts of the picture, and draws the close-up of one lock with its neighbours.

const lockShape = (lock) => document.querySelector(`#whole [data-lock="${lock}"]`);
const arrowShape = (arrow) => document.querySelector(`#whole [data-arrow="${arrow}"]`);

// Gives each arrow a wide, invisible twin, because a thin line is hard to click.
function widenArrows() {
  for (const line of document.querySelectorAll("#whole .line")) {
    const twin = line.cloneNode();
    twin.setAttribute("class", "target");
    line.after(twin);
  }
}

// Highlights the given locks and arrows. Everything else fades, unless `locks` is null.
function highlight(locks, arrows = []) {
  byId("canvas").classList.toggle("faded", locks !== null);
  const lit = { lock: new Set(locks), arrow: new Set(arrows) };
  for (const kind of ["lock", "arrow"]) {
    for (const shape of document.querySelectorAll(`#scene .${kind}`)) {
      shape.classList.toggle("lit", lit[kind].has(Number(shape.dataset[kind])));
    }
  }
}

// Replaces the whole picture with a lock between two columns: the locks that are held while it is
// acquired, and the locks that are acquired while it is held. Returns the lock's shape.
function drawCloseUp(data, lock, incoming, outgoing) {
  const widthOf = (id) => Number(lockShape(id).querySelector("rect").getAttribute("width"));
  const layer = byId("close-up");
  layer.replaceChildren();

  function addLock(id, x, y) {
    const shape = layer.appendChild(lockShape(id).cloneNode(true));
    shape.setAttribute("transform", `translate(${x} ${y - 19})`);
    return shape;
  }

  function addArrow(id, [x0, y0], [x, y]) {
    const shape = arrowShape(id).cloneNode(true);
    // The arrows of a side share a vertical trunk, with rounded corners.
    const [trunk, bend] = [(x0 + x) / 2, 10 * Math.sign(y - y0)];
    const course = `M${x0} ${y0}H${trunk - 10}q10 0 10 ${bend}V${y - bend}q0 ${bend} 10 ${bend}H${x - 8}`;
    for (const path of shape.querySelectorAll(".line, .target")) path.setAttribute("d", course);
    shape.querySelector(".head").setAttribute("d", `M${x} ${y}l-8 -4v8z`);
    layer.append(shape);
  }

  const gap = 90;
  const rowOf = (at, arrows) => (at - (arrows.length - 1) / 2) * 46;
  incoming.forEach((id, at) => {
    const [from, y] = [data.arrows[id].from, rowOf(at, incoming)];
    addLock(from, -gap - widthOf(from), y);
    addArrow(id, [-gap, y], [0, 0]);
  });
  outgoing.forEach((id, at) => {
    const [x, y] = [widthOf(lock) + gap, rowOf(at, outgoing)];
    addLock(data.arrows[id].to, x, y);
    addArrow(id, [widthOf(lock), 0], [x, y]);
  });
  const centre = addLock(lock, 0, 0);
  centre.classList.add("chosen");
  return centre;
}


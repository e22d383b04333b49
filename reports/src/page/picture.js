// Marks parts of the picture, and draws the close-up of one lock with its neighbours.

const lockShape = (lock) => document.querySelector(`#whole [data-lock="${lock}"]`);
const arrowShape = (arrow) => document.querySelector(`#whole [data-arrow="${arrow}"]`);

// Returns the first group of the picture that has all the given arrows.
function groupWith(arrows) {
  const hasAll = (group) => arrows.every((arrow) => group.querySelector(`[data-arrow="${arrow}"]`));
  return [...byId("whole").children].find(hasAll);
}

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

  function addLock(id, x, y, width) {
    const shape = layer.appendChild(lockShape(id).cloneNode(true));
    shape.setAttribute("transform", `translate(${x} ${y - 19})`);
    shape.querySelector("rect").setAttribute("width", width);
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
  const widest = (arrows, end) => Math.max(...arrows.map((id) => widthOf(data.arrows[id][end])));
  const [left, middle, right] = [widest(incoming, "from"), widthOf(lock), widest(outgoing, "to")];
  incoming.forEach((id, at) => {
    addLock(data.arrows[id].from, -gap - left, rowOf(at, incoming), left);
    addArrow(id, [-gap, rowOf(at, incoming)], [0, 0]);
  });
  outgoing.forEach((id, at) => {
    addLock(data.arrows[id].to, middle + gap, rowOf(at, outgoing), right);
    addArrow(id, [middle, 0], [middle + gap, rowOf(at, outgoing)]);
  });
  const centre = addLock(lock, 0, 0, middle);
  centre.classList.add("chosen");
  return centre;
}

// Keeps the picture and the panel in step with the search, the filter and the selection.

// Returns the smallest scale at which labels can be read. A phone is held closer than a screen.
const readableScale = () => (byId("canvas").clientWidth < 500 ? 0.6 : 0.9);

class Explorer {
  // The selections that led to the current one, which is last. Each names a lock, arrow or cycle.
  trail = [];
  // The lock whose close-up is drawn, if any.
  closeUp = undefined;

  constructor(data) {
    for (const lock of Object.values(data.locks))
      Object.assign(lock, { incoming: [], outgoing: [] });
    data.arrows.forEach(({ from, to }, id) => {
      data.locks[from].outgoing.push(id);
      data.locks[to].incoming.push(id);
    });
    for (const cycle of data.cycles) cycle.locks = cycle.edges.map(([id]) => data.arrows[id].from);

    this.data = data;
    this.view = new Viewport(byId("canvas"), byId("scene"));
    this.panel = new Panel(data, (selection) => this.select(selection));
    widenArrows();
    this.bind();
    this.render();
    this.home();
  }

  bind() {
    const search = byId("graph-search");
    search.addEventListener("input", () => this.search());
    search.addEventListener("keydown", (event) => {
      const first = byId("panel").querySelector(".choices button");
      if (!first || !["Enter", "ArrowDown"].includes(event.key)) return;
      event.preventDefault();
      if (event.key === "Enter") first.click();
      else first.focus();
    });
    byId("graph-filter").addEventListener("change", () => {
      this.render();
      if (this.closeUp === undefined) this.home();
    });
    byId("zoom-in").addEventListener("click", () => this.view.zoom(1.3));
    byId("zoom-out").addEventListener("click", () => this.view.zoom(1 / 1.3));
    byId("zoom-fit").addEventListener("click", () => this.view.fit());
    byId("canvas").addEventListener("click", (event) => {
      const shape = event.target.closest(".lock, .arrow");
      if (!shape || this.view.dragged > 5) return;
      const { lock, arrow } = shape.dataset;
      if (lock) this.select({ lock: Number(lock) });
      if (arrow) this.select({ arrow: Number(arrow) }, shape);
    });
    byId("graph").addEventListener("keydown", (event) => {
      if (event.key === "Escape" && this.trail.length) {
        event.preventDefault();
        this.back();
      }
    });
    byId("panel").addEventListener("keydown", (event) => {
      const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
      const buttons = [...byId("panel").querySelectorAll(".choices button")];
      if (!by || !buttons.length) return;
      event.preventDefault();
      buttons[buttons.indexOf(event.target) + by]?.focus();
    });
  }

  // Shows the whole picture if it is readable so, and otherwise its cycles or its busiest lock.
  home() {
    this.view.fit();
    if (this.view.scale >= readableScale() * 0.85) return;
    this.view.fit(readableScale());
    const [busiest] = this.matchingLocks();
    if (!this.data.cycles.length && busiest !== undefined) this.view.centre(lockShape(busiest));
  }

  search() {
    this.trail = [];
    this.render();
    const [first] = this.matchingLocks();
    if (first !== undefined && byId("graph-search").value) this.reveal(lockShape(first));
  }

  // Selects a lock, an arrow or a cycle. `clicked` is its shape, if the mouse chose it.
  select(selection, clicked) {
    const { x, y, scale } = this.view;
    const buttons = [...byId("panel").querySelectorAll("button")];
    const before = { view: { x, y, scale }, button: buttons.indexOf(document.activeElement) };
    this.trail.push({ ...selection, before });
    this.render();

    if (selection.cycle !== undefined) {
      const [first] = this.data.cycles[selection.cycle].locks;
      this.reveal(this.cycleGroup().querySelector(`[data-lock="${first}"]`));
      this.view.include(this.cycleGroup());
    } else if (selection.arrow !== undefined) {
      // The panel has grown, and may cover the arrow.
      const neighbour = document.querySelector("#close-up .lock.lit:not(.chosen)");
      this.view.include(neighbour ?? clicked ?? this.cycleGroup().querySelector(".arrow.lit"));
    }
    byId("panel").focus({ preventScroll: true });
  }

  // Returns the group of the picture that shows the cycle which was selected last.
  cycleGroup() {
    const { cycle } = this.trail.findLast((it) => it.cycle !== undefined);
    return groupWith(this.data.cycles[cycle].edges.map(([id]) => id));
  }

  // Undoes the last selection, and restores the view and the focus.
  back() {
    const { before } = this.trail.pop();
    this.render();
    this.view.moveTo(before.view);
    (byId("panel").querySelectorAll("button")[before.button] ?? byId("canvas")).focus();
  }

  reveal(shape) {
    this.view.fit(readableScale());
    this.view.centre(shape);
  }

  // Returns the locks that match the search, those with the most arrows first.
  matchingLocks() {
    const { locks } = this.data;
    const matches = matcher(byId("graph-search").value);
    const degree = (id) => locks[id].incoming.length + locks[id].outgoing.length;
    const ids = Object.keys(locks).map(Number);
    return ids.filter((id) => matches(locks[id].path)).sort((a, b) => degree(b) - degree(a));
  }

  // Returns the cycles that match the search, those with the most severe findings first.
  matchingCycles() {
    const { cycles, locks } = this.data;
    const matches = matcher(byId("graph-search").value);
    const paths = (id) => cycles[id].locks.map((lock) => locks[lock].path).join(" ");
    const severity = (id) => ["note", "warn", "deny"].indexOf(cycles[id].finding?.level);
    return [...cycles.keys()]
      .filter((id) => matches(paths(id)))
      .sort((a, b) => severity(b) - severity(a));
  }

  render() {
    const { lock, arrow, edge, cycle } = this.trail.at(-1) ?? {};
    byId("canvas").dataset.filter = byId("graph-filter").value;
    // An arrow is shown in the picture in which it was chosen.
    this.showCloseUp(this.trail.findLast((it) => it.arrow === undefined)?.lock);

    let contents;
    if (lock !== undefined) {
      highlight(null);
      contents = this.panel.lock(lock);
    } else if (arrow !== undefined) {
      highlight([this.data.arrows[arrow].from, this.data.arrows[arrow].to], [arrow]);
      contents = this.panel.arrow(arrow, edge);
    } else if (cycle !== undefined) {
      highlight(
        this.data.cycles[cycle].locks,
        this.data.cycles[cycle].edges.map(([id]) => id),
      );
      contents = this.panel.cycle(cycle);
    } else {
      const locks = this.matchingLocks();
      highlight(byId("graph-search").value.trim() ? locks : null);
      contents = this.panel.overview(this.matchingCycles(), locks);
    }

    const back = element("button", "back", "← Back ", element("kbd", "", "Esc"));
    back.addEventListener("click", () => this.back());
    byId("panel").replaceChildren(this.trail.length ? back : "", ...contents);
    byId("panel").scrollTop = 0;
  }

  showCloseUp(lock) {
    if (lock === this.closeUp) return;
    this.closeUp = lock;
    byId("canvas").classList.toggle("close", lock !== undefined);
    if (lock === undefined) {
      byId("close-up").replaceChildren();
      this.home();
    } else {
      const { incoming, outgoing } = this.data.locks[lock];
      this.reveal(drawCloseUp(this.data, lock, incoming, outgoing));
    }
  }
}

// Builds the contents of the panel beside the picture. Names are only ever added as text.

function element(tag, className, ...children) {
  const made = document.createElement(tag);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

const counted = (n, noun) => `${n} ${noun}${n === 1 ? "" : "s"}`;
const remark = (...children) => element("p", "remark", ...children);

// Returns a path as code that may break after each `::`.
function breakable(path) {
  return element("code", "", ...path.split(/(?<=::)/).flatMap((part) => [part, element("wbr")]));
}

class Panel {
  // `select` is called with the lock, arrow or cycle that a button stands for.
  constructor(data, select) {
    this.data = data;
    this.select = select;
  }

  // Lists the given cycles and locks.
  overview(cycles, locks) {
    const cycleButton = (cycle) => {
      const { finding } = this.data.cycles[cycle];
      const level = finding ? element("span", `level ${finding.level}`, finding.level) : "";
      return this.button({ cycle }, this.cycleName(cycle), level);
    };
    const lockButton = (lock) => this.button({ lock }, this.name(lock), this.degree(lock));
    const nUnlisted = this.data.n_unlisted_cycles;
    return [
      ...this.list("Cycles", cycles.map(cycleButton)),
      nUnlisted ? remark(`Drawn but not listed: ${counted(nUnlisted, "longer cycle")}.`) : "",
      ...this.list("Locks", locks.map(lockButton)),
      locks.length ? "" : remark("No lock of the picture matches."),
    ];
  }

  lock(id) {
    const { path, lock_type, n_acquisitions, incoming, outgoing } = this.data.locks[id];
    const button = (end) => (arrow) =>
      this.button({ arrow }, this.name(this.data.arrows[arrow][end]), this.places(arrow));
    return [
      element("h3", "", this.name(id)),
      remark(breakable(path)),
      remark(element("code", "", lock_type), `, ${counted(n_acquisitions, "acquisition")}`),
      ...this.list("Held while this lock is acquired", incoming.map(button("from"))),
      ...this.list("Acquired while this lock is held", outgoing.map(button("to"))),
    ];
  }

  cycle(id) {
    const { edges, finding } = this.data.cycles[id];
    const button = ([arrow, edge]) =>
      this.button({ arrow, edge }, this.arrowName(arrow), this.places(arrow));
    return [
      element("h3", "", `A cycle of ${edges.length} locks`),
      this.verdict(finding),
      ...this.list("Arrows", edges.map(button)),
    ];
  }

  // Shows one call chain for each combination of modes, and opens that of the edge `opened`.
  arrow(id, opened = 0) {
    const steps = byId("chain-steps").content.children;
    const chains = this.data.arrows[id].edges.map((edge, at) => {
      const title = `Modes: ${edge.held}, then ${edge.acquired}`;
      const chain = element("details", "chain", element("summary", "", title));
      chain.open = at === opened;
      if (edge.n_places > 1) chain.append(remark(`One of ${edge.n_places} places.`));
      if (!edge.is_always_held) chain.append(remark("The first lock is held on some paths only."));
      if (edge.assumed) chain.append(remark(`Assumed: ${edge.assumed}.`));
      if (!edge.steps.length) {
        const command = element("code", "", "graph --focus LOCK --format html");
        chain.append(
          remark("This chain is left out to keep the page small. ", command, " has it."),
        );
      }
      chain.append(
        element("ol", "steps", ...edge.steps.map((step) => steps[step].cloneNode(true))),
      );
      return chain;
    });
    return [element("h3", "", this.arrowName(id)), ...chains];
  }

  // A cycle of the graph is a deadlock only if a lint says so.
  verdict(finding) {
    const caution = "A cycle deadlocks only if its code runs concurrently on the same objects.";
    if (!this.data.is_checked) {
      return remark(`${caution} `, element("code", "", "cargo interlock check"), " examines that.");
    }
    if (!finding) {
      const filters = "A baseline, or an option that selects packages, lints or changes, can hide one.";
      return remark(`No finding on this page reports these locks' order. ${filters} ${caution}`);
    }
    const claim = finding.has_other_locks
      ? "A finding about lock order names these locks, among others"
      : "A finding reports the order of these locks";
    const link = element(finding.id ? "a" : "span", "", claim);
    if (finding.id) link.href = `#${finding.id}`;
    return element("p", "", element("span", `level ${finding.level}`, finding.level), " ", link);
  }

  list(title, buttons) {
    const heading = element("h4", "", `${title} `, element("small", "", buttons.length));
    return buttons.length ? [heading, element("div", "choices", ...buttons)] : [];
  }

  button(selection, label, note) {
    const button = element("button", "", label, element("small", "", note));
    button.addEventListener("click", () => this.select(selection));
    return button;
  }

  name(lock) {
    return breakable(this.data.locks[lock].name);
  }

  arrowName(id) {
    const { from, to } = this.data.arrows[id];
    return element("span", "ring", this.name(from), element("span", "", "→ ", this.name(to)));
  }

  cycleName(id) {
    const { locks } = this.data.cycles[id];
    const sign = locks.length === 2 ? "⇄ " : "→ ";
    const rest = locks.slice(1, 4).map((lock) => element("span", "", sign, this.name(lock)));
    if (locks.length > 4)
      rest.push(element("span", "", `→ ${counted(locks.length - 4, "more lock")}`));
    return element("span", "ring", this.name(locks[0]), ...rest);
  }

  degree(lock) {
    const { incoming, outgoing } = this.data.locks[lock];
    return `${incoming.length} in, ${outgoing.length} out`;
  }

  places(arrow) {
    const { edges } = this.data.arrows[arrow];
    return counted(
      edges.reduce((sum, edge) => sum + edge.n_places, 0),
      "place",
    );
  }
}

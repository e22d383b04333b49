// Pans and zooms a scene inside a canvas, by mouse, touch and keyboard.

class Viewport {
  x = 0;
  y = 0;
  scale = 1;
  // The distance moved since the last press. It tells a drag from a click.
  dragged = 0;
  pointers = new Map();

  constructor(canvas, scene) {
    this.canvas = canvas;
    this.scene = scene;
    canvas.addEventListener("wheel", (event) => this.onWheel(event), { passive: false });
    canvas.addEventListener("keydown", (event) => this.onKey(event));
    canvas.addEventListener("pointerdown", (event) => {
      if (event.button !== 0) return;
      this.dragged = 0;
      this.pointers.set(event.pointerId, this.position(event));
    });
    addEventListener("pointermove", (event) => this.onMove(event));
    for (const type of ["pointerup", "pointercancel"]) {
      addEventListener(type, (event) => this.pointers.delete(event.pointerId));
    }
  }

  moveTo({ x, y, scale }) {
    Object.assign(this, { x, y, scale });
    this.scene.setAttribute("transform", `translate(${x} ${y}) scale(${scale})`);
  }

  pan(dx, dy) {
    this.moveTo({ x: this.x + dx, y: this.y + dy, scale: this.scale });
  }

  // Zooms by a factor. The given point of the canvas stays in place.
  zoom(factor, at = { x: this.canvas.clientWidth / 2, y: this.canvas.clientHeight / 2 }) {
    const scale = Math.max(0.02, Math.min(3, this.scale * factor));
    const ratio = scale / this.scale;
    this.moveTo({ x: at.x - (at.x - this.x) * ratio, y: at.y - (at.y - this.y) * ratio, scale });
  }

  // Centres the scene. If it does not fit at `minScale`, shows its top left corner.
  fit(minScale = 0.02) {
    const margin = 20;
    const box = this.scene.getBBox();
    const width = this.canvas.clientWidth - 2 * margin;
    const height = this.canvas.clientHeight - 2 * margin;
    const scale = Math.max(minScale, Math.min(1.25, width / box.width, height / box.height));
    this.moveTo({
      x: margin + Math.max(0, width - box.width * scale) / 2 - box.x * scale,
      y: margin + Math.max(0, height - box.height * scale) / 2 - box.y * scale,
      scale,
    });
  }

  // Moves an element of the scene to the middle, in each direction in which the scene overflows.
  centre(element) {
    const [frame, scene, box] = [this.canvas, this.scene, element].map((it) =>
      it.getBoundingClientRect(),
    );
    const shift = (start, size) => {
      if (scene[size] <= frame[size]) return 0;
      const wanted = frame[start] + frame[size] / 2 - box[start] - box[size] / 2;
      const gap = frame[start] - scene[start];
      return Math.min(gap + 20, Math.max(gap + frame[size] - scene[size] - 20, wanted));
    };
    this.pan(shift("x", "width"), shift("y", "height"));
  }

  // Pans just enough to show an element, in each direction in which it fits.
  include(element) {
    const [frame, box] = [this.canvas, element].map((it) => it.getBoundingClientRect());
    const shift = (start, size) => {
      const [gap, slack] = [frame[start] - box[start], frame[size] - box[size]];
      return slack < 40 ? 0 : Math.min(gap + slack - 20, Math.max(gap + 20, 0));
    };
    this.pan(shift("x", "width"), shift("y", "height"));
  }

  position(event) {
    const frame = this.canvas.getBoundingClientRect();
    return { x: event.clientX - frame.x, y: event.clientY - frame.y };
  }

  onWheel(event) {
    event.preventDefault();
    const pixels = event.deltaY * (event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? 1 : 30);
    this.zoom(Math.exp(-pixels / 400), this.position(event));
  }

  // One pointer pans, and two pinch.
  onMove(event) {
    const before = this.pointers.get(event.pointerId);
    if (!before) return;
    const now = this.position(event);
    const other = [...this.pointers.values()].find((pointer) => pointer !== before);
    const distance = (a, b) => Math.hypot(a.x - b.x, a.y - b.y);
    if (other) this.zoom(distance(now, other) / (distance(before, other) || 1), other);
    else this.pan(now.x - before.x, now.y - before.y);
    this.dragged += distance(now, before);
    this.pointers.set(event.pointerId, now);
  }

  onKey(event) {
    const action = {
      ArrowLeft: () => this.pan(80, 0),
      ArrowRight: () => this.pan(-80, 0),
      ArrowUp: () => this.pan(0, 80),
      ArrowDown: () => this.pan(0, -80),
      "+": () => this.zoom(1.3),
      "=": () => this.zoom(1.3),
      "-": () => this.zoom(1 / 1.3),
      0: () => this.fit(),
    }[event.key];
    if (!action || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    action();
  }
}

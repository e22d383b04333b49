// Steps through a witness with its buttons, the arrow keys, or a click on a row.

function bindStepper(stepper) {
  const rows = [...stepper.querySelectorAll(".trace li")];
  const moments = [...stepper.querySelectorAll(".moment")];
  const [back, next] = stepper.querySelectorAll("button");
  const last = rows.length - 1;
  let current = 0;

  function show(wanted) {
    current = Math.max(0, Math.min(last, wanted));
    rows.forEach((row, at) => {
      row.ariaCurrent = at === current ? "step" : null;
      row.classList.toggle("ahead", at > current);
      moments[at].hidden = at !== current;
    });
    // A disabled button would lose the focus, and with it the arrow keys.
    back.ariaDisabled = current === 0;
    next.ariaDisabled = current === last;
    stepper.querySelector("output").value =
      `Step ${moments[current].dataset.step} of ${moments[last].dataset.step}`;
  }

  back.addEventListener("click", () => show(current - 1));
  next.addEventListener("click", () => show(current + 1));
  rows.forEach((row, at) => row.addEventListener("click", () => show(at)));
  stepper.addEventListener("keydown", (event) => {
    const wanted = { ArrowLeft: current - 1, ArrowRight: current + 1, Home: 0, End: last }[
      event.key
    ];
    if (wanted === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    show(wanted);
  });
  show(0);
}

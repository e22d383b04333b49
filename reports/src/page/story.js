// Shows the source of the step that is selected, by a click or by the arrow keys.

function bindStory(story) {
  const rows = [...story.querySelectorAll("tbody tr")];
  const sources = [...story.querySelectorAll(".sources > div")];

  function select(chosen) {
    for (const row of rows) {
      row.ariaCurrent = row === chosen ? "step" : null;
      row.tabIndex = row === chosen ? 0 : -1;
    }
    for (const source of sources) {
      const isChosen = source.dataset.step === chosen.dataset.step;
      source.hidden = !isChosen && !source.matches(".kept");
      source.classList.toggle("chosen", isChosen);
    }
  }

  rows.forEach((row, at) => {
    row.tabIndex = at === 0 ? 0 : -1;
    row.addEventListener("focus", () => select(row));
    row.addEventListener("keydown", (event) => {
      const wanted = rows[{ ArrowUp: at - 1, ArrowDown: at + 1 }[event.key]];
      if (!wanted) return;
      event.preventDefault();
      wanted.focus();
    });
  });
}

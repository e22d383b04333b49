// Starts the page, and follows its address.

let explorer;

function followAddress() {
  const section = showTab();
  const id = location.hash.slice(1);
  if (byId(id)?.matches(".finding, #suppressed")) revealFinding(byId(id));

  // The graph can be measured only once it is visible.
  if (section.id !== "graph" || !byId("graph-data")) return;
  explorer ??= new Explorer(JSON.parse(byId("graph-data").textContent));
  const lock = id.match(/^lock-(\d+)$/)?.[1];
  if (lock in explorer.data.locks) explorer.select({ lock: Number(lock) });
}

document.documentElement.classList.add("js");
document.querySelectorAll(".stepper").forEach(bindStepper);
document.querySelectorAll(".story").forEach(bindStory);
byId("findings-search")?.addEventListener("input", filterFindings);
byId("findings-level")?.addEventListener("change", filterFindings);
bindSearchKey();
addEventListener("hashchange", followAddress);
followAddress();

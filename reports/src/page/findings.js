// Searches and filters the list of findings.

function filterFindings() {
  const matches = matcher(byId("findings-search").value);
  const levels = byId("findings-level").value.split(" ");
  const findings = [...document.querySelectorAll(".finding")];
  for (const finding of findings) {
    finding.hidden = !levels.includes(finding.dataset.level) || !matches(finding.textContent);
  }
  const nShown = findings.filter((finding) => !finding.hidden).length;
  byId("findings-count").value = nShown < findings.length ? `${nShown} of ${findings.length}` : "";
}

// Opens a finding and moves to it, clearing a filter that hides it.
function revealFinding(finding) {
  if (finding.hidden) {
    byId("findings-search").value = "";
    byId("findings-level").selectedIndex = 0;
    filterFindings();
  }
  finding.open = true;
  finding.querySelector("summary").focus();
  finding.scrollIntoView();
}

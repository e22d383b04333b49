// Shows one section at a time. The address names the section, a finding or a lock.
"use strict";

const byId = (id) => document.getElementById(id);

// Shows the section that the address points into, and returns it.
function showTab() {
  const id = location.hash.slice(1);
  const target = byId(id.startsWith("lock-") ? "graph" : id);
  const sections = [...document.querySelectorAll("main > section")];
  const shown = sections.find((section) => section.contains(target)) ?? sections[0];
  for (const section of sections) section.classList.toggle("away", section !== shown);
  for (const tab of document.querySelectorAll("nav a")) {
    tab.ariaCurrent = tab.hash === `#${shown.id}` ? "page" : null;
  }
  document.body.dataset.tab = shown.id;
  return shown;
}

// Lets the slash key move to the search field of the section that is shown.
function bindSearchKey() {
  addEventListener("keydown", (event) => {
    const search = document.querySelector("section:not(.away) input");
    if (event.key !== "/" || !search || event.target === search) return;
    event.preventDefault();
    search.focus();
    search.select();
  });
}

// Returns a test for texts that contain every word of the query, in any letter case.
function matcher(query) {
  const words = query.toLowerCase().split(/\s+/);
  return (text) => words.every((word) => text.toLowerCase().includes(word));
}

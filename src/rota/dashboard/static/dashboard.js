// Live refresh, local time, job selection and keyboard shortcuts. Links and forms work without this script.
"use strict";

const all = (selector, root = document) => [...root.querySelectorAll(selector)];
const byId = (id) => document.getElementById(id);

function localizeTimes(root) {
  for (const time of all("time", root)) {
    const date = new Date(time.dateTime);
    const local = `${zone.format(date, { dateStyle: "medium", timeStyle: "medium" })} ${zone.name(date)}`;
    if ("absolute" in time.dataset) time.textContent = local;
    else time.title = local;
  }
  for (const label of all("[data-zone]", root)) label.textContent = zone.name(new Date());
  // The server reads and writes these fields in UTC.
  for (const input of zone.utc ? [] : all("input[type=datetime-local][value]", root)) {
    const date = new Date(`${input.getAttribute("value")}Z`);
    if (!isNaN(date)) input.setAttribute("value", new Date(date - date.getTimezoneOffset() * 60000).toISOString().slice(0, 16));
  }
}

document.addEventListener("formdata", ({ target: form, formData }) => {
  for (const input of all("input[type=datetime-local]", form)) {
    // A field shows only minutes, so an unchanged one sends the time that it was given.
    if (input.value && input.dataset.exact && input.value === input.defaultValue) formData.set(input.name, input.dataset.exact);
    else if (input.value && !zone.utc) formData.set(input.name, new Date(input.value).toISOString().slice(0, 16));
  }
  if (form.method !== "get") return;
  for (const [name, value] of [...formData]) if (value === "") formData.delete(name);
});

// A form stays on the screen until its response arrives, and a second click would enqueue or retry the jobs twice.
const submitted = new Set();
document.addEventListener("submit", (event) => {
  if (submitted.has(event.target)) event.preventDefault();
  else if (event.target.method === "post") submitted.add(event.target);
});
addEventListener("pageshow", () => submitted.clear());

function showSelection() {
  const form = byId("selection");
  if (!form || !byId("select-all")) return;
  const boxes = all("input[name=id]", form);
  const selected = boxes.filter((box) => box.checked).length;
  byId("select-all").checked = selected > 0 && selected === boxes.length;
  byId("select-all").indeterminate = selected > 0 && selected < boxes.length;
  byId("selected").textContent = `${selected} selected`;
  byId("for-selected").hidden = !selected;
  if (byId("for-matching")) byId("for-matching").hidden = selected > 0;
}

document.addEventListener("change", ({ target }) => {
  if (target.id === "select-all") for (const box of all("#selection input[name=id]")) box.checked = target.checked;
  showSelection();
});

// Whether a refresh would disturb the user. A list with selected jobs stays as it is, so that none of them drops off the page.
function inUse(node) {
  if (!(node instanceof Element)) return false;
  if (node.matches("#selection")) return node.querySelector(`input[name=id]:checked${search ? "" : ", tbody :focus-visible"}`) !== null;
  return node.matches(".filters, #unfold, .choice, [popover]:popover-open");
}

function update(page) {
  localizeTimes(page);
  Idiomorph.morph(byId("page"), page, {
    callbacks: {
      beforeNodeMorphed(old, fresh) {
        if (!old.dataset?.chart) return !inUse(old);
        old.dataset.chart = fresh.dataset.chart;
        return false;
      },
      beforeAttributeUpdated: (name) => name !== "open",
    },
  });
  showSelection();
  charts.draw();
}

// A search or a count continues by itself, one bounded step per request, until it ends or the user stops it.
let search = null;

function showSearching() {
  if (!byId("stop")) return;
  byId("stop").hidden = !search;
  document.querySelector("[data-continue]").hidden = !!search;
}

function stopSearching() {
  search?.abort();
  search = null;
  showSearching();
}

async function continueSearching() {
  const own = (search = new AbortController());
  try {
    for (let link; (link = document.querySelector("[data-continue]")); ) {
      showSearching();
      const response = await fetch(link.href, { headers: { "Rota-Refresh": "1" }, signal: own.signal });
      const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
      if (!response.ok || !fresh.getElementById("page")) throw new Error(response.statusText);
      document.title = fresh.title;
      update(fresh.getElementById("page"));
    }
    byId("stale").textContent = "";
  } catch {
    if (!own.signal.aborted) byId("stale").textContent = "The search stopped, because a request failed.";
  }
  if (search === own) stopSearching();
}

document.addEventListener("click", (event) => {
  // Selecting a job freezes the list, so later matches would be lost.
  if (event.target.matches("#stop, #selection input")) stopSearching();
  if (!event.target.matches("[data-continue]")) return;
  event.preventDefault();
  for (const box of all("#selection input:checked")) box.checked = false;
  continueSearching();
});

// On a phone the list of jobs comes first, and its filters and bulk actions appear on request.
byId("unfold")?.addEventListener("click", ({ currentTarget: button }) => {
  button.setAttribute("aria-expanded", byId("content").classList.toggle("unfolded"));
});

let live = preferences.get("live") !== "off";

function showStatus(problem = "") {
  byId("live-label").textContent = !live ? "Paused" : problem ? "Not updating" : "Live";
  byId("live").classList.toggle("off", !live);
  byId("live").classList.toggle("stale", problem !== "");
  if (byId("stale").textContent !== problem) byId("stale").textContent = problem;
}

async function refresh() {
  const started = performance.now();
  if (live && !document.hidden && getSelection().isCollapsed) {
    try {
      const response = await fetch(location.href, { headers: { "Rota-Refresh": "1" }, signal: AbortSignal.timeout(60000) });
      const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
      const page = fresh.getElementById("page");
      if (response.ok && page) {
        if (live) update(page);
        document.title = fresh.title;
        showStatus();
      } else {
        showStatus(`Not updating: ${page?.querySelector("h1").textContent ?? "reload the page to sign in again"}.`);
      }
    } catch {
      showStatus("Not updating: the dashboard is unreachable.");
    }
  }
  // A slow store is asked less often.
  setTimeout(refresh, Math.max(document.body.dataset.refresh * 1000, Math.min(60000, (performance.now() - started) * 10)));
}

byId("live")?.addEventListener("click", () => {
  live = !live;
  preferences.set("live", live ? "on" : "off");
  showStatus();
});

byId("theme").addEventListener("click", () => {
  const root = document.documentElement;
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = dark ? "light" : "dark";
  preferences.set("theme", root.dataset.theme);
  charts.repaint();
});

byId("zone").addEventListener("click", () => {
  preferences.set("zone", zone.utc ? "local" : "utc");
  location.reload();
});

byId("dismiss")?.addEventListener("click", () => byId("flash").replaceChildren());

let previousKey = "";
document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.matches("input:not([type=checkbox]), select, textarea")) return;
  const keys = previousKey === "g" ? `g ${event.key}` : event.key;
  previousKey = keys;
  const target = all("[data-shortcut]").find((element) => element.dataset.shortcut === keys);
  if (!target) return;
  event.preventDefault();
  if (target.matches("input")) target.focus();
  else target.click();
});

localizeTimes(document);
showSelection();
charts.draw();
for (const tab of all(".tabs [aria-current]")) tab.parentElement.scrollLeft = tab.offsetLeft - tab.parentElement.clientWidth / 3;
addEventListener("pageshow", showSelection);
if (byId("live")) {
  showStatus();
  setTimeout(refresh, document.body.dataset.refresh * 1000);
}
if (byId("stop")) continueSearching();
// A bulk change continues by itself, one step per request.
byId("continue")?.requestSubmit();

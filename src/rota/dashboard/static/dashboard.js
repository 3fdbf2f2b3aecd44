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
  for (const button of all("#zone", root)) button.textContent = zone.name(new Date());
  // A field takes times of any season, so its label names the zone and not today's offset.
  for (const label of zone.utc ? [] : all("[data-zone]", root)) label.textContent = Intl.DateTimeFormat().resolvedOptions().timeZone;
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

const CONTROLS = "#page :is(a[href], button, input[type=checkbox])";

// Identifies what a link, a button or a checkbox does. `listed` and `failed_since` are left out, because they follow the clock.
function purpose(control) {
  const form = control.matches("button:not([popovertarget])") ? control.form : null;
  const parts = form ? [control, form, ...all("input[type=hidden]:not([name=listed])", form)] : [control];
  const names = ["href", "popovertarget", "action", "formaction", "name", "value"];
  const values = parts.map((part) => names.map((name) => part.getAttribute(name)?.replace(/failed_since=[^&]*/, "")));
  return JSON.stringify([control.closest("[id]").id, ...values]);
}

const findControl = (wanted, root) => all(CONTROLS, root).find((control) => purpose(control) === wanted);

function update(fresh) {
  const focused = document.querySelector(`${CONTROLS}:focus`);
  const wanted = focused && purpose(focused);
  document.title = fresh.title;
  updatedAt = Date.now();
  localizeTimes(fresh);
  Idiomorph.morph(byId("page"), fresh.getElementById("page"), {
    callbacks: {
      beforeNodeMorphed(old, next) {
        if (next.hasAttribute?.("data-keep")) return false;
        if (!old.dataset?.chart) return !old.matches?.(".filters, #unfold, .choice");
        old.dataset.chart = next.dataset.chart;
        return false;
      },
      beforeAttributeUpdated: (name) => name !== "open",
    },
  });
  // An update reuses elements, so the focused one may now do something else.
  if (focused && !(focused.matches(":focus") && purpose(focused) === wanted)) {
    focused.blur();
    findControl(wanted, document)?.focus({ preventScroll: true });
  }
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
  let reason = "a request failed";
  try {
    for (let link; (link = document.querySelector("[data-continue]")); ) {
      showSearching();
      const post = link.form && { method: "POST", body: new URLSearchParams({ [link.name]: link.value }) };
      const response = await fetch(link.form?.action ?? link.href, { ...post, headers: { "Rota-Refresh": "1" }, signal: own.signal });
      const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
      const page = fresh.getElementById("page");
      if (!response.ok || !page) throw new Error((reason = refusal(response, page)));
      update(fresh);
    }
    byId("stale").textContent = "";
  } catch {
    if (!own.signal.aborted) byId("stale").textContent = `The search stopped: ${reason}.`;
  }
  if (search === own) stopSearching();
}

document.addEventListener("click", (event) => {
  // A further step would clear the selection.
  if (event.target.matches("#stop, #selection input")) stopSearching();
  if (!event.target.matches("[data-continue]")) return;
  event.preventDefault();
  for (const box of all("#selection input:checked")) box.checked = false;
  continueSearching();
});

// On a phone the list of jobs comes first, and its filters and bulk actions appear on request.
document.addEventListener("click", ({ target }) => {
  target.closest("#unfold")?.setAttribute("aria-expanded", byId("content").classList.toggle("unfolded"));
});

const REPLY_TIMEOUT = 10000;
const PING_TIMEOUT = 4000;
const BACKOFF = 10;
const FRESH_SECONDS = 5;
let live = preferences.get("live") !== "off";
let problem = byId("live")?.dataset.problem ?? ""; // why the last request failed
let updatedAt = problem ? null : Date.now(); // when the figures arrived, or null on a page without any
let pausedWhile = ""; // why the last refresh was not applied
let timer = null; // null while a refresh is under way
let lastLoad = problem ? 0 : loadOfPage(); // milliseconds for which the last request kept the store busy
let announced = ""; // the last message about updates
// The age changes every second, which a screen reader would announce.
const ageNote = Object.assign(document.createElement("span"), { ariaHidden: "true" });

function loadOfPage() {
  const [navigation] = performance.getEntriesByType("navigation");
  return navigation ? navigation.responseStart - navigation.requestStart : 0;
}

function showStatus() {
  if (!byId("live")) return;
  const seconds = updatedAt === null ? 0 : Math.floor((Date.now() - updatedAt) / 1000);
  const [unit, size] = seconds < 120 ? ["s", 1] : seconds < 7200 ? ["min", 60] : ["h", 3600];
  const age = seconds > FRESH_SECONDS ? `${Math.floor(seconds / size)} ${unit} old` : "";
  const isLate = seconds > Number(document.body.dataset.refresh) + FRESH_SECONDS;
  const stopped = live && problem ? "Not updating" : !live || pausedWhile ? "Paused" : "";
  byId("live-label").textContent = stopped || age || "Live";
  byId("live").classList.toggle("off", stopped ? stopped === "Paused" : isLate);
  byId("live").classList.toggle("stale", stopped === "Not updating");
  const message = !live ? "" : problem ? `Not updating: ${problem}.` : pausedWhile ? `Paused while ${pausedWhile}.` : "";
  if (message !== announced) byId("stale").textContent = announced = message;
  ageNote.textContent = ` The figures are ${age}.`;
  if (!stopped || !age) ageNote.remove();
  else if (!ageNote.isConnected) byId("stale").append(ageNote);
}

// Returns what the user is doing that this update would disturb, or "".
function activity(fresh) {
  if (document.querySelector("#page :popover-open")) return "a dialog is open";
  if (document.querySelector("#selection input[name=id]:checked")) return "jobs are selected";
  if (!getSelection().isCollapsed && getSelection().containsNode(byId("page"), true)) return "text is selected";
  if (document.querySelector(`${CONTROLS}:active`)) return "a link or button is pressed";
  const focused = document.querySelector(`${CONTROLS}:focus-visible`);
  if (focused && !findControl(purpose(focused), fresh)) return "the focus is on a link or button that has changed";
  return "";
}

// Returns why a request got no page. Where access is denied, the heading is only the status, and the text has the remedy.
function refusal(response, page) {
  if (!page) return response.status >= 500 ? "the dashboard is unreachable" : "reload the page to sign in again";
  return page.querySelector([401, 403].includes(response.status) ? "p" : "h1").textContent.replace(/\.$/, "");
}

// Applies the current page if it can. Returns false if that page takes no further updates.
async function fetchUpdate() {
  const response = await fetch(location.href, { headers: { "Rota-Refresh": "1" }, signal: AbortSignal.timeout(60000) });
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
  const page = fresh.getElementById("page");
  if (!response.ok || !page) {
    problem = refusal(response, page);
    return true;
  }
  problem = "";
  pausedWhile = activity(fresh);
  if (!live || pausedWhile) return true;
  // Another page's links are relative to its own address.
  if (response.redirected) location.reload();
  else update(fresh);
  // After an outage, an error page may turn into a form or a confirmation.
  return fresh.getElementById("live") !== null;
}

// Distinguishes an outage from a page whose queries time out.
async function storeReplies() {
  const ping = fetch(location.href, { headers: { "Rota-Refresh": "ping" }, signal: AbortSignal.timeout(PING_TIMEOUT) });
  return ping.then((response) => response.ok, () => false);
}

async function refresh() {
  clearTimeout(timer);
  timer = null;
  let wait = document.body.dataset.refresh * 1000;
  let continues = true;
  if (live && !document.hidden) {
    const started = performance.now();
    const overdue = setTimeout(() => {
      problem = "the dashboard has not replied yet";
      showStatus();
    }, REPLY_TIMEOUT);
    try {
      continues = await fetchUpdate();
    } catch {
      problem = "the dashboard is unreachable";
    }
    clearTimeout(overdue);
    showStatus();
    // A slow store is asked less often. One slow reply does not make it slow, and neither does an outage.
    let load = performance.now() - started;
    if (problem && load * BACKOFF > wait && !(await storeReplies())) load = 0;
    wait = Math.max(wait, Math.min(60000, Math.min(load, lastLoad) * BACKOFF));
    lastLoad = load;
  }
  if (continues) {
    timer = setTimeout(refresh, wait);
  } else {
    byId("live").remove();
    if (byId("stop")) continueSearching();
  }
}

byId("live")?.addEventListener("click", () => {
  live = byId("live-label").textContent === "Paused";
  preferences.set("live", live ? "on" : "off");
  showStatus();
  if (live) getSelection().removeAllRanges();
  if (live && timer) refresh();
});

document.addEventListener("visibilitychange", () => {
  if (timer && !document.hidden) refresh();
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
  setInterval(showStatus, 1000);
  timer = setTimeout(refresh, document.body.dataset.refresh * 1000);
}
if (byId("stop")) continueSearching();

// The saved preferences. The theme is applied before the first paint.
"use strict";

const preferences = {
  // Storage throws if the browser blocks site data. Preferences then last only as long as the page.
  get(name) {
    try { return localStorage.getItem(`rota-${name}`); } catch { return null; }
  },
  set(name, value) {
    try { localStorage.setItem(`rota-${name}`, value); } catch { /* see above */ }
  },
};

const zone = {
  utc: preferences.get("zone") === "utc",
  format(date, options) { return date.toLocaleString(undefined, { ...options, timeZone: this.utc ? "UTC" : undefined }); },
  // The zone's name cannot be combined with a `timeStyle`.
  name(date) {
    const format = new Intl.DateTimeFormat(undefined, { timeZoneName: "short", timeZone: this.utc ? "UTC" : undefined });
    return format.formatToParts(date).find((part) => part.type === "timeZoneName").value;
  },
};

document.documentElement.classList.add("scripted");
if (preferences.get("theme")) document.documentElement.dataset.theme = preferences.get("theme");

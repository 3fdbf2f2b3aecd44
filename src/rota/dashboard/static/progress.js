// Continues a bulk change, one step per request. The steps are fetched, so that no page in the history can repeat one.
"use strict";

async function continueChange() {
  const form = document.getElementById("continue");
  const stop = document.getElementById("stop-change");
  const leaving = new AbortController();
  let stopping = false;
  // Stop waits for the reply to the running step, because only that reply has the count.
  stop.addEventListener("click", (event) => {
    event.preventDefault();
    stopping = true;
    stop.textContent = "Stopping…";
  });
  // This page is the reply to a form, which the browser would send again. Back and Reload now lead to a new confirmation.
  history.replaceState(null, "", form.dataset.confirmation);
  addEventListener("pagehide", () => leaving.abort());
  addEventListener("pageshow", (event) => event.persisted && location.reload());

  while (true) {
    const body = new URLSearchParams(new FormData(form, stopping ? stop : null));
    let response, reply;
    try {
      response = await fetch(form.getAttribute("action"), { method: "POST", body, headers: { "Rota-Refresh": "1" }, signal: leaving.signal });
      reply = new DOMParser().parseFromString(await response.text(), "text/html");
    } catch {
      break;
    }
    if (response.redirected) return location.replace(response.url);
    const page = reply.getElementById("page");
    if (!page) break;
    if (!reply.getElementById("continue")) return document.getElementById("page").replaceWith(page);
    document.getElementById("position").replaceWith(reply.getElementById("position"));
  }
  stop.hidden = true;
  document.getElementById("interrupted").hidden = false;
}

continueChange();

// What pages do beyond forms and links. Without this script they work all the same, and are fresh when they are loaded.

const EVERY_MS = 2000;
// A form that takes longer shows a progress bar.
const SLOW_MS = 400;

// Times are shown in the browser's zone, those of today without the date; UTC when the pointer rests on them.
// Dates have the format that reports and messages use, whatever the browser's language.
function localTimes(root) {
  const today = new Date().toDateString();
  for (const time of root.querySelectorAll("time:not([title])")) {
    const at = new Date(time.dateTime);
    time.title = time.textContent;
    const [date, clock] = new Date(at - at.getTimezoneOffset() * 60000).toISOString().split("T");
    const day = at.toDateString() === today ? "" : `${date} `;
    // A time that is known only to the minute gets no seconds.
    const isMinute = / \d\d:\d\d UTC$/.test(time.title);
    time.textContent = day + clock.slice(0, isMinute ? 5 : 8);
  }
}

// Filters take times in the browser's zone, too. The address keeps them in UTC.
function localFilter(form) {
  const inputs = [...form.querySelectorAll("[type=datetime-local]")];
  const toMinute = (ms) => new Date(ms).toISOString().slice(0, 16);
  for (const input of inputs.filter((one) => one.value)) {
    const at = new Date(`${input.value}Z`);
    input.value = toMinute(at - at.getTimezoneOffset() * 60000);
  }
  for (const note of form.querySelectorAll("[data-utc]")) note.hidden = true;
  form.addEventListener("formdata", ({ formData }) => {
    for (const input of inputs.filter((one) => one.value)) formData.set(input.name, toMinute(input.value));
  });
}

// Seconds to a point in time, counted down between the refreshes of a live part.
function countDown() {
  for (const place of document.querySelectorAll("[data-countdown]")) {
    place.textContent = `${Math.max(0, Math.ceil((new Date(place.dataset.countdown) - Date.now()) / 1000))} s`;
  }
}
setInterval(countDown, 250);

function element(name, parent, text, type) {
  const made = document.createElement(name);
  if (text) made.textContent = text;
  if (type) made.className = type;
  parent.append(made);
  return made;
}

// Asks before something that cannot be undone; the button says what happens.
function ask(question, verb, isDanger) {
  return new Promise((answer) => {
    const dialog = element("dialog", document.body);
    const text = element("p", dialog, question);
    text.id = "question";
    dialog.setAttribute("aria-labelledby", text.id);
    const form = element("form", dialog, "", "deeds");
    form.method = "dialog";
    element("button", form, verb, isDanger ? "danger" : "primary").value = "yes";
    element("button", form, "Cancel").value = "no";
    dialog.addEventListener("close", () => { dialog.remove(); answer(dialog.returnValue === "yes"); });
    dialog.showModal();
  });
}

// Says what is wrong at the field, and keeps what was typed.
function complain(form, field, text, code, isVerbatim) {
  const type = isVerbatim ? "error verbatim" : "error";
  const input = field && [...form.elements].find((one) => one.name === field && one.type !== "hidden");
  if (!input) {
    const note = element("p", form, text, type);
    note.tabIndex = -1;
    // The next refresh would replace a live part, and the note with it.
    form.closest("[data-live]")?.before(note);
    note.dataset.code = code ?? "";
    note.setAttribute("role", "alert");
    return note;
  }
  input.closest("details")?.setAttribute("open", "");
  const note = element("span", input.closest("label") ?? input.parentNode, text, type);
  note.id = `error-${field}`;
  note.dataset.code = code ?? "";
  input.setAttribute("aria-invalid", "true");
  input.setAttribute("aria-describedby", note.id);
  return note;
}
function forgive(form) {
  for (const note of document.querySelectorAll("p.error")) note.remove();
  for (const note of form.querySelectorAll(".error")) note.remove();
  for (const input of form.querySelectorAll("[aria-invalid]")) { input.removeAttribute("aria-invalid"); input.removeAttribute("aria-describedby"); }
}
function focusFirst(form) {
  (form.querySelector("[aria-invalid]") ?? document.querySelector("p.error"))?.focus();
}

function save(name, contents) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(contents);
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60000);
}

let isLeaving = false;
window.addEventListener("pageshow", () => { isLeaving = false; });

// The answer to a form takes the place of the page, as if the browser had sent it.
function show(text, url, isRedirected) {
  const page = new DOMParser().parseFromString(text, "text/html");
  const main = page.getElementById("main");
  isLeaving = !page.body.classList.contains("app") || !main;
  if (isLeaving) return window.location.assign(url);
  leaveForm(!isRedirected && main.querySelector("form[method=post]") !== null && !main.querySelector(".alert.ok, code.secret"));
  // The address of a form cannot be loaded again.
  if (isRedirected) window.history.pushState(null, "", url);
  document.title = page.title;
  document.querySelector(".side nav").replaceWith(page.querySelector(".side nav"));
  document.getElementById("main").replaceWith(main);
  begin(main);
  const place = document.getElementById(new URL(url).hash.slice(1));
  if (place) place.scrollIntoView(); else window.scrollTo(0, 0);
  (main.querySelector("[autofocus]") ?? main).focus({ preventScroll: true });
}
// A link within the page is no other page.
let shown = window.location.pathname + window.location.search;
window.addEventListener("popstate", () => { if (window.location.pathname + window.location.search !== shown) window.location.reload(); });

async function send(form, button) {
  const isUpload = (button?.getAttribute("formenctype") ?? form.enctype) === "multipart/form-data";
  const fields = new FormData(form, button);
  const target = new URL(button?.getAttribute("formaction") ?? form.getAttribute("action") ?? window.location.href, window.location.href);
  if (button) button.disabled = true;
  const progress = document.createElement("progress");
  progress.setAttribute("aria-label", "In progress");
  const slow = setTimeout(() => (button ?? form).after(progress), SLOW_MS);
  try {
    const answer = await fetch(target, { method: "POST", body: isUpload ? fields : new URLSearchParams(fields) });
    if (isLogin(answer) && new URL(answer.url).searchParams.get("ended") === "form") {
      isLeaving = true;
      return leaveForLogin(true);
    }
    const name = /attachment; filename(?:="([^"]+)"|\*=UTF-8''(.+))/.exec(answer.headers.get("Content-Disposition") ?? "");
    if (name) return save(name[1] ?? decodeURIComponent(name[2]), await answer.blob());
    const text = await answer.text();
    const problem = new DOMParser().parseFromString(text, "text/html");
    const reasons = problem.querySelectorAll(".reasons [data-field]");
    if (answer.ok || reasons.length === 0) return show(text, answer.redirected ? answer.url : target, answer.redirected);
    // Another tab has opened a new session, whose token the next attempt needs.
    if (reasons[0].dataset.code === "csrf-token-wrong") await checkSession();
    for (const reason of reasons) {
      const note = complain(form, reason.dataset.field, reason.querySelector(".reason").textContent, reason.dataset.code, reason.querySelector(".verbatim") !== null);
      // The message keeps its links and times.
      note.replaceChildren(...reason.querySelector(".reason").childNodes);
      localTimes(note);
    }
    if (reasons[0].dataset.code === "version-conflict") offerReload(document.querySelector("p.error"));
    focusFirst(form);
  } catch {
    complain(form, "", "The node did not respond. Check whether the change was made before you repeat it.");
  } finally {
    if (button) button.disabled = false;
    clearTimeout(slow);
    progress.remove();
  }
}

document.addEventListener("submit", async (event) => {
  const [form, button] = [event.target, event.submitter];
  // The logout may lead to another site, which only the browser itself can open.
  if (form.method !== "post" || !document.body.classList.contains("app") || "leaves" in form.dataset) return;
  event.preventDefault();
  if (form.hasAttribute("aria-busy")) return;
  forgive(form);
  if (!button?.formNoValidate && !(button?.name === "do" && button.value !== "set")) {
    const wrong = [...form.elements].filter((input) => input.willValidate && !input.validity.valid);
    for (const input of wrong) complain(form, input.name, input.validationMessage);
    if (wrong.length > 0) return focusFirst(form);
  }
  const question = button?.dataset.confirm ?? form.dataset.confirm;
  // A live part keeps this form until it is answered.
  form.setAttribute("aria-busy", "true");
  if (!question || await ask(question, button?.textContent ?? "OK", button?.classList.contains("danger"))) await send(form, button);
  form.removeAttribute("aria-busy");
});

// Back to a form that was refused. A link to its page would be a new one; the browser may have kept what was typed.
for (const button of document.querySelectorAll("[data-back]")) {
  button.hidden = window.history.length < 2;
  button.addEventListener("click", () => window.history.back());
}

// `/` leads to the search, from everywhere.
document.addEventListener("keydown", (event) => {
  const isTyping = event.target.closest("input, textarea, select, [contenteditable]");
  const field = document.querySelector(".find input");
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.altKey || isTyping || !field) return;
  event.preventDefault();
  field.select();
});

// The value under the pointer, or the one that the arrow keys lead to: read from the table behind the chart.
function readable(chart) {
  const [picture, rows] = [chart.querySelector("svg"), [...chart.querySelectorAll(".data tbody tr")]];
  if (!picture || rows.length === 0) return;
  const names = [...chart.querySelectorAll(".data th")].slice(1).map((head) => head.textContent);
  const reading = element("output", chart.querySelector(".plot"), "", "reading");
  const mark = element("span", chart.querySelector(".plot"), "", "mark");
  reading.hidden = mark.hidden = true;
  let at = rows.length - 1;
  const tell = (place) => {
    at = Math.min(rows.length - 1, Math.max(0, place));
    const [time, ...values] = [...rows[at].cells].map((cell) => cell.textContent);
    const text = `${time}: ${values.map((value, line) => (names.length > 1 ? `${names[line]} ${value}` : value)).join(", ")}`;
    reading.textContent = text;
    picture.setAttribute("aria-valuenow", at);
    picture.setAttribute("aria-valuetext", text);
    const [inner, outer] = [picture.getBoundingClientRect(), picture.parentNode.getBoundingClientRect()];
    mark.style.setProperty("--at", `${inner.left - outer.left + (inner.width * (at + 0.5)) / rows.length}px`);
    reading.hidden = mark.hidden = false;
  };
  const leave = () => { reading.hidden = mark.hidden = true; };
  picture.tabIndex = 0;
  picture.setAttribute("role", "slider");
  picture.setAttribute("aria-valuemin", 0);
  picture.setAttribute("aria-valuemax", rows.length - 1);
  picture.setAttribute("aria-valuenow", at);
  picture.addEventListener("pointermove", (event) => {
    const box = picture.getBoundingClientRect();
    tell(Math.floor(((event.clientX - box.left) / box.width) * rows.length));
  });
  picture.addEventListener("pointerleave", leave);
  picture.addEventListener("focus", () => tell(at));
  picture.addEventListener("blur", leave);
  picture.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1, Home: -rows.length, End: rows.length }[event.key];
    if (!step) return;
    event.preventDefault();
    tell(at + step);
  });
}

// What parts of a page need when they appear.
function prepare(root) {
  localTimes(root);
  countDown();
  for (const form of root.querySelectorAll(".filter:has([data-utc])")) localFilter(form);
  // The keyboard has to reach a table in order to scroll it.
  for (const box of root.querySelectorAll(".scroll:not(:has(a, button))")) box.tabIndex = 0;
  for (const chart of root.querySelectorAll(".chart")) readable(chart);
  // A day is reconciled in the browser's zone.
  for (const link of root.querySelectorAll('a[href="/console/reconciliation"]')) {
    link.setAttribute("href", `/console/reconciliation?time_zone=${encodeURIComponent(Intl.DateTimeFormat().resolvedOptions().timeZone)}`);
  }
  // A new deadline starts in the zone in which the console shows times.
  for (const option of root.querySelectorAll("[data-own-zone] option")) {
    if (option.value === Intl.DateTimeFormat().resolvedOptions().timeZone) option.defaultSelected = true;
  }
  for (const form of root.querySelectorAll("form[method=post]")) form.noValidate = true;
  for (const button of root.querySelectorAll("[data-copy]")) {
    button.hidden = false;
    button.addEventListener("click", async () => {
      await navigator.clipboard.writeText(document.getElementById(button.dataset.copy).textContent);
      button.textContent = "Copied";
    });
  }
}

// Whoever works by keyboard finds the focus again where it was, if the same thing is there. What was unfolded stays so.
function places(part) {
  return [...part.querySelectorAll("a, button, input, select, summary, svg[tabindex]")];
}
function nameOf(place) {
  return `${place.textContent} ${place.getAttribute("aria-label") ?? ""} ${place.form?.action ?? place.href ?? ""}`;
}
function replace(part, text) {
  const at = places(part).indexOf(document.activeElement);
  const name = at < 0 ? "" : nameOf(document.activeElement);
  const open = [...part.querySelectorAll("details")].map((fold) => fold.open);
  part.innerHTML = text;
  part.querySelectorAll("details").forEach((fold, place) => { fold.open = open[place] ?? fold.open; });
  prepare(part);
  const next = places(part)[at];
  if (next && (nameOf(next) === name || next.matches("summary, svg"))) next.focus({ preventScroll: true });
}

// A part that somebody reads with the pointer, selects text in or presses a button of is not taken away from under them.
function isInUse(part) {
  const selection = window.getSelection();
  return part.querySelector("button:active, input[name=comment]:focus, [aria-busy], .reading:not([hidden])") || (!selection.isCollapsed && selection.containsNode(part, true));
}

const seen = new WeakMap();
// The last answer must not stay green while the node is gone.
function showNoConnection(part) {
  seen.delete(part);
  part.querySelector(".health").className = "health bad";
  part.querySelector("ul").replaceChildren();
  element("li", part.querySelector("ul"), "This node is not responding. You can use the console on any other node.", "muted");
  const summary = part.querySelector("summary");
  summary.replaceChildren();
  element("span", summary, "", "dot bad");
  summary.append(" No connection");
}

// The live parts whose last refresh has failed, each with the node's explanation or null. A node without a majority still serves its
// health, so one success must not remove the banner.
const failures = new Map();
const notResponding = document.querySelector("[data-offline]")?.innerHTML;
function showFailures() {
  const banner = document.querySelector("[data-offline]");
  if (!banner) return;
  for (const part of failures.keys()) if (!part.isConnected) failures.delete(part);
  const text = [...failures.values()].find(Boolean) ?? notResponding;
  if (banner.innerHTML !== text) banner.innerHTML = text;
  banner.hidden = failures.size === 0;
}

// The words of the page about a lost majority, as the banner's markup. Null for any other page.
function lostMajority(text) {
  const page = new DOMParser().parseFromString(text, "text/html");
  const title = page.getElementById("no-majority");
  const lines = [...page.querySelectorAll("[data-explains]")].map((line) => line.innerHTML);
  return title && [`<strong>${title.innerHTML}.</strong> The page shows the last known data.`, ...lines].join("<br>");
}

// A plain reload would end at the browser's error page while the node restarts.
async function awaitMajority() {
  const answer = await fetch(SESSION_PATH, { signal: AbortSignal.timeout(5000) }).catch(() => null);
  if (answer && answer.status < 500) window.location.reload();
  else setTimeout(awaitMajority, EVERY_MS);
}
if (document.getElementById("no-majority")) setTimeout(awaitMajority, EVERY_MS);

async function refresh(part) {
  let explanation = null;
  try {
    const answer = await fetch(part.dataset.live, { signal: AbortSignal.timeout(5000), headers: { Accept: "text/html" } });
    // The session is over, or wants a new password first: the page itself leads there.
    if (answer.redirected) {
      // A form can end the session itself, as a new password does. A reload would lose its answer.
      const awaitsAnswer = isLeaving || document.querySelector("form[aria-busy]");
      if (awaitsAnswer) return;
      if (isLogin(answer)) leaveForLogin(false);
      else if (new URL(answer.url).pathname !== window.location.pathname) window.location.reload();
      return;
    }
    const text = await answer.text();
    if (answer.status === 503) explanation = lostMajority(text);
    if (!answer.ok) throw new Error(answer.status);
    failures.delete(part);
    showFailures();
    if (seen.get(part) === text || isInUse(part)) return;
    seen.set(part, text);
    replace(part, text);
    // A slower part that counts the same files would contradict this one until its own turn.
    const follower = [...document.querySelectorAll("[data-follows]")].find((one) => one.dataset.follows === part.dataset.live);
    if (follower) await refresh(follower.closest("[data-live]"));
  } catch {
    failures.set(part, explanation);
    showFailures();
    if (part.id === "health") showNoConnection(part);
  }
  const counts = { ...document.querySelector("[data-attention]")?.dataset };
  if (counts.attention) counts.all = Number(counts.attention) + Number(counts.approvals);
  for (const count of document.querySelectorAll("[data-count]")) {
    count.textContent = counts[count.dataset.count] ?? count.textContent;
    count.hidden = count.textContent === "0";
  }
}

function begin(root) {
  prepare(root);
  prepareEditor(root);
  prepareUploads(root);
  for (const part of root.querySelectorAll("[data-live]")) {
    const every = Number(part.dataset.every ?? EVERY_MS);
    const again = async () => {
      // The page has gone on to another one.
      if (!part.isConnected) return;
      if (!document.hidden) await refresh(part);
      setTimeout(again, every);
    };
    setTimeout(again, every);
  }
  // A notice is told once, and not again when the page is reloaded.
  const address = new URL(window.location.href);
  if (address.searchParams.has("done")) {
    address.searchParams.delete("done");
    window.history.replaceState(null, "", address);
  }
  shown = window.location.pathname + window.location.search;
}
begin(document);
restoreForms();

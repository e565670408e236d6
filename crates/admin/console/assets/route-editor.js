// The editors of routes and partners work without a script. This one keeps their sentences current, inserts placeholders at the cursor, and
// protects the draft.
"use strict";

/**
 * The functions of console.js, which is served in one script with this file.
 * @type {{
 *   element: (name: string, parent: Element, text?: string, type?: string) => HTMLElement,
 *   complain: (form: HTMLFormElement | null, field: string, text: string) => void,
 *   forgive: (part: Element) => void,
 * }}
 */
const consoleScript = /** @type {never} */ (window);

// The pause in typing after which the sentences are brought up to date.
const FOLLOW_MS = 400;
const TEST_FIELDS = ["partner", "subject", "file", "size"];
// The key under which this tab keeps the draft that the page shows.
let draftKey = "";
// The field whose change has submitted the form.
let focusId = "";
// The chosen sample. Each answer of the server brings an empty file field.
/** @type {File | null} */
let sample = null;

/**
 * @param {HTMLFormElement} form
 * @param {string} name
 */
function inputOf(form, name) {
  return /** @type {HTMLInputElement | null} */ (form.elements.namedItem(name));
}

/** @param {HTMLFormElement} form */
function keepDraft(form) {
  const fields = [...new FormData(form)].filter(([name]) => name !== "csrf" && name !== "file");
  const kinds = new Map(fields);
  /** @param {[string, FormDataEntryValue]} field */
  const isSecret = ([name, value]) => value !== "" && (
    /password$|private_key$/.test(name) || (kinds.has("browser_zone") && name !== "shown" && /PRIVATE KEY|PuTTY-User-Key-File|:\/\/[^/\s]*:[^/\s]*@/.test(String(value))) || (name.startsWith("key.") && kinds.get(`kind${name.slice(3)}`) === "webhook"));
  try {
    sessionStorage.setItem(draftKey, JSON.stringify({ fields: fields.filter((field) => !isSecret(field)), hadSecret: fields.some(isSecret) }));
  } catch {
    // The storage is full or switched off. The warning on leaving still protects the draft.
  }
}

/** @typedef {{ fields: [string, string][], hadSecret: boolean }} Draft */

/**
 * @param {boolean} shouldRemove
 * @returns {Draft | null}
 */
function takeDraft(shouldRemove) {
  try {
    const draft = JSON.parse(sessionStorage.getItem(draftKey) ?? "null");
    if (shouldRemove) sessionStorage.removeItem(draftKey);
    return draft;
  } catch {
    return null;
  }
}

/**
 * @param {HTMLFormElement} editor
 * @param {Draft} draft
 */
function offerDraft(editor, draft) {
  const form = document.createElement("form");
  Object.assign(form, { id: "kept-draft", method: "post", className: "alert warn deeds" });
  form.setAttribute("action", editor.getAttribute("action") ?? "");
  const secret = draft.hadSecret ? " A new password or signing key in it was not kept; enter it again." : "";
  consoleScript.element("span", form, `You left this page with a draft that is not saved.${secret}`).setAttribute("role", "alert");
  for (const [name, value] of [["csrf", inputOf(editor, "csrf")?.value], ...draft.fields]) {
    Object.assign(consoleScript.element("input", form), { type: "hidden", name, value });
  }
  Object.assign(consoleScript.element("button", form, "Continue with the draft", "primary"), { name: "do", value: "stay" });
  Object.assign(consoleScript.element("button", form, "Discard it"), { type: "button" }).addEventListener("click", () => {
    if (!("changed" in editor.dataset)) takeDraft(true);
    form.remove();
  });
  editor.before(form);
}

// Replaces the parts of the page that follow from the fields. A failure leaves them as they are, until the next button is pressed.
/**
 * @param {HTMLFormElement} form
 * @param {AbortSignal} signal
 */
async function follow(form, signal) {
  const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, typeof value === "string" ? value : ""]));
  body.set("do", "stay");
  const text = await fetch(form.getAttribute("action") ?? "", { method: "POST", body, signal }).then((answer) => answer.text()).catch(() => "");
  for (const part of new DOMParser().parseFromString(text, "text/html").querySelectorAll("[data-follows]")) {
    const shownPart = form.isConnected && document.getElementById(part.id);
    if (shownPart && shownPart.innerHTML !== part.innerHTML) shownPart.replaceChildren(...part.childNodes);
  }
}

/** @param {MouseEvent} event */
function insertPlaceholder(event) {
  const [deed, place, setting, placeholder] = /** @type {Element} */ (event.target).closest("button")?.value.split(" ") ?? [];
  const input = deed === "insert" && inputOf(/** @type {HTMLFormElement} */ (event.currentTarget), `${setting}.${place}`);
  if (!input) return;
  event.preventDefault();
  const [isList, end] = [setting === "to", input.value.length];
  if (isList || !("hadFocus" in input.dataset)) input.setSelectionRange(end, end);
  input.setRangeText(isList && end > 0 ? `,${placeholder}` : placeholder ?? "", input.selectionStart ?? end, input.selectionEnd ?? end, "end");
  input.focus();
  input.dispatchEvent(new Event("input", { bubbles: true }));
}

/** @param {HTMLInputElement} input */
function prepareSample(input) {
  const field = /** @type {HTMLElement} */ (input.parentElement);
  const remove = Object.assign(consoleScript.element("button", field, "Remove the sample", "quiet"), { type: "button" });
  /** @param {File | null} file */
  const choose = (file) => {
    const transfer = new DataTransfer();
    if (file) transfer.items.add(file);
    [sample, input.files, remove.hidden] = [file, transfer.files, !file];
  };
  remove.addEventListener("click", () => {
    choose(null);
    input.focus();
  });
  input.addEventListener("change", () => {
    const [file, bytesMax] = [input.files?.[0] ?? null, Number(input.dataset.bytesMax)];
    const isTooLarge = file !== null && file.size > bytesMax;
    consoleScript.forgive(field);
    if (isTooLarge) consoleScript.complain(input.form, input.name, `The sample has ${file.size} bytes, but the limit is ${bytesMax}. Use a smaller sample, or a file of the partner.`);
    choose(isTooLarge ? null : file);
  });
  choose(sample);
}

// The content security policy allows no style in the page itself.
/** @param {HTMLElement} preview */
function paintPreview(preview) {
  const colour = preview.dataset.colour ?? "";
  if (!/^#[0-9a-f]{6}$/i.test(colour)) return;
  /** @param {number} at */
  const light = (at) => ((parseInt(colour.slice(at, at + 2), 16) / 255 + 0.055) / 1.055) ** 2.4;
  preview.style.setProperty("--brand", colour);
  // Black and white have the same contrast at this luminance.
  preview.style.setProperty("--on-brand", 0.2126 * light(1) + 0.7152 * light(3) + 0.0722 * light(5) > 0.179 ? "#000" : "#fff");
}

/** @param {HTMLFormElement} form */
function preparePartner(form) {
  const zone = inputOf(form, "browser_zone");
  if (!zone) return;
  zone.value ||= Intl.DateTimeFormat().resolvedOptions().timeZone;
  for (const input of form.querySelectorAll("[list=zones]")) input.setAttribute("placeholder", zone.value);
  if (focusId) document.getElementById(focusId)?.setAttribute("autofocus", "");
  focusId = "";
  // A group brings folders and routes, which changes the rows of the page.
  for (const list of form.querySelectorAll("select[name^='group.']")) {
    list.addEventListener("change", () => {
      focusId = list.id;
      form.requestSubmit(/** @type {HTMLButtonElement | null} */ (form.querySelector("button[value=stay]")));
    });
  }
}

/** @param {ParentNode} root */
function prepareEditor(root) {
  /** @type {NodeListOf<HTMLElement>} */ (root.querySelectorAll(".phone[data-colour]")).forEach(paintPreview);
  if (!root.querySelector("[data-draft]")) sample = null;
  /** @type {NodeListOf<HTMLInputElement>} */ (root.querySelectorAll("#trial [type=file]")).forEach(prepareSample);
  /** @type {HTMLFormElement | null} */
  const form = root.querySelector("[data-draft]:not([data-read-only])");
  // A page that takes the editor's place without a load means that the draft was saved or removed.
  if (!form || "fresh" in form.dataset) {
    if (draftKey) takeDraft(true);
    draftKey = "";
  }
  if (!form) return;
  draftKey ||= `draft ${window.location.pathname}${window.location.search}`;
  preparePartner(form);
  if ("fresh" in form.dataset) {
    const draft = takeDraft(false);
    if (draft) offerDraft(form, draft);
  } else if ("changed" in form.dataset) keepDraft(form);
  let [timer, request] = [0, new AbortController()];
  const followSoon = () => {
    clearTimeout(timer);
    request.abort();
    request = new AbortController();
    timer = setTimeout(() => form.isConnected && follow(form, request.signal), FOLLOW_MS);
  };
  /** @param {Event} event */
  const noteEdit = ({ target }) => {
    followSoon();
    if (TEST_FIELDS.includes(/** @type {HTMLInputElement} */ (target).name)) return;
    form.dataset.changed = "";
    keepDraft(form);
  };
  // Programs that fill in forms, such as WebDriver, report a choice from a list only as "change".
  for (const kind of ["input", "change"]) form.addEventListener(kind, noteEdit);
  form.addEventListener("focusin", ({ target }) => { /** @type {HTMLElement} */ (target).dataset.hadFocus = ""; });
  form.addEventListener("click", insertPlaceholder);
  // A new schedule starts in the browser's time zone.
  /** @type {HTMLSelectElement | null} */
  const zones = form.querySelector("#when:has([name='at.0']) [name='time_zone.0']");
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const isNew = "fresh" in form.dataset && inputOf(form, "origin_version")?.value === "0";
  if (isNew && zones && [...zones.options].some((option) => option.value === zone)) {
    zones.value = zone;
    followSoon();
  }
}

// console.js calls this for each page that it shows.
Object.assign(window, { prepareEditor });

window.addEventListener("beforeunload", (event) => {
  if (document.querySelector("[data-draft][data-changed]")) event.preventDefault();
});


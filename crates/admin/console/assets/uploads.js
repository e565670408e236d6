// Uploads by staff. The partner page's uploader sends each file to the REST operation of `flotilla file put`, so the same permit, approval
// and audit row apply. They name the contents by their hash, so the file is read once before it is sent.
"use strict";
(() => {
  const CONTENTS_PATH = "/api/v2.0/files/contents";
  const UNKNOWN = "The node did not confirm the file. Check whether it has arrived before you send it again.";
  /** @typedef {{ code: string, detail: string, field?: string, mend?: string, approval?: number }} Problem */

  const { Refused, Taken, Upload, attach, batch, element, size, told } = Reflect.get(window, "flotillaUploader");
  /**
   * The functions of the files that are served in one script with this one.
   * @type {{
   *   complain: (form: Element, field: string, text: string) => void,
   *   forgive: (form: Element) => void,
   *   prepare: (part: Element) => void,
   *   extendSession: () => Promise<void>,
   *   sha256Of: (file: Blob, report: (bytes: number) => void) => Promise<string>,
   * }}
   */
  const shared = /** @type {never} */ (window);

  // An upload by staff sends nothing to anybody: the link has yet to be mailed, or the file collected.
  Object.assign(Reflect.get(window, "flotillaTexts"), {
    "script.sending": "Uploading {files}",
    "script.all-sent.one": "{count} file uploaded",
    "script.all-sent.other": "{count} files uploaded",
    "script.sent": "Uploaded",
    "script.sent-as": "Uploaded as {name}",
    "script.was-sent": "{name} was uploaded",
  });

  /** @param {string} text */
  const sentence = (text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

  class StaffUpload extends Upload {
    sha256 = "";

    /** @param {unknown} chosen */
    constructor(chosen) {
      super(chosen);
      // A taken name gets a number, because replacing the file would end the earlier links to it.
      this.numbers = Boolean(this.form.elements.for_link);
      // One request carries the file, so a pause would lose what was sent.
      this.switch.remove();
    }

    async send() {
      this.switch.remove();
      this.sha256 ||= await this.hash();
      // The first request has no contents, so that a refusal or a request for approval comes before a long transfer.
      for (const body of [null, this.file]) {
        if (this.isOver) return false;
        const problem = await this.put(body);
        if (!problem) continue;
        if (!this.isOver) this.refuse(problem);
        return false;
      }
      return true;
    }

    async hash() {
      try {
        return await shared.sha256Of(this.file, (bytes) => {
          if (this.isOver) throw new Error("cancelled");
          this.progress.value = bytes;
          this.say(`Preparing: ${size(bytes)} of ${size(this.file.size)}`);
        });
      } catch {
        throw new Refused("The file cannot be read. Choose it again.");
      }
    }

    /**
     * @param {File | null} body
     * @returns {Promise<Problem | undefined>}
     */
    put(body) {
      const query = new URLSearchParams({
        account: this.form.dataset.account,
        path: this.target,
        size_bytes: this.file.size,
        sha256: this.sha256,
        replace: this.replaces,
        check_only: String(!body),
      });
      const request = new XMLHttpRequest();
      request.open("PUT", `${CONTENTS_PATH}?${query}`);
      request.responseType = "json";
      request.setRequestHeader("Content-Type", "application/octet-stream");
      request.setRequestHeader("X-CSRF-Token", this.form.elements.csrf.value);
      const reason = this.form.elements.request_reason?.value.trim();
      if (reason) request.setRequestHeader("X-Flotilla-Request-Reason", encodeURIComponent(reason));
      request.upload.onprogress = ({ loaded }) => { if (!this.isOver) this.show(loaded); };
      // After the last byte, cancelling would no longer keep the file out.
      request.upload.onload = () => { this.giveUp.hidden = true; this.say("Storing"); };
      this.request = request;
      const silence = { code: body ? "outcome-unknown" : "unavailable", detail: "the node did not respond" };
      return new Promise((resolve) => {
        request.onloadend = () => resolve(request.status === 200 ? undefined : (request.response?.detail ? request.response : silence));
        request.send(body);
      });
    }

    /**
     * Nothing is repeated automatically: a route could take the file twice, and a rejected request would be filed again.
     * @param {Problem} problem
     */
    refuse({ code, detail, field, mend, approval }) {
      this.show(0);
      this.giveUp.hidden = false;
      if (code === "wrong-state" && field === "replace") throw new Taken();
      if (code === "outcome-unknown") {
        renewSoon();
        throw new Refused(UNKNOWN);
      }
      if (code === "session-over") throw new Refused("Your session has ended. Log in again and choose the file again.");
      const reason = mend ? `${detail}. ${sentence(mend)}` : `${detail}.`;
      if (!approval && code !== "unavailable") throw new Refused(`Not sent: ${reason}`);
      this.pause();
      this.keys.prepend(this.switch);
      this.say(approval ? "Waits for approval. Afterwards, resume it or choose the file again. " : `Not sent: ${reason}`);
      if (approval) Object.assign(element("a", this.state, `Request ${approval}`), { href: `/console/approvals/${approval}`, target: "_blank" });
      told.textContent = `${this.path}: ${this.state.textContent}`;
    }

    done() {
      super.done();
      if (isLinkWaiting) shared.forgive(this.form);
      isLinkWaiting = false;
      if (this.form.isConnected) tick(this.target, this.file.size);
      renewSoon();
    }
  }

  /**
   * Adds an uploaded file to the link that is being written.
   * @param {string} path
   * @param {number} bytes
   */
  function tick(path, bytes) {
    const files = document.getElementById("linked-files");
    if (!files) return;
    files.querySelector("p")?.remove();
    for (const box of files.querySelectorAll("input")) if (box.value === path) box.parentElement?.remove();
    const label = element("label", files, "", "check long");
    Object.assign(element("input", label), { type: "checkbox", name: "files", value: path, checked: true });
    label.append(` /${path} (${size(bytes)})`);
    files.querySelector("legend")?.after(label);
  }

  // The form of the link shows that it waits for uploads.
  let isLinkWaiting = false;

  let renewal = 0;
  // One request serves all files that arrive together.
  function renewSoon() {
    clearTimeout(renewal);
    renewal = setTimeout(async () => {
      const shown = document.getElementById("stored-files");
      if (!shown) return;
      const text = await fetch(window.location.href).then((answer) => answer.text()).catch(() => "");
      const part = new DOMParser().parseFromString(text, "text/html").getElementById(shown.id);
      if (!part) return;
      if (shown.querySelector("[aria-busy], input:focus")) return renewSoon();
      shown.replaceWith(part);
      shared.prepare(part);
    }, 300);
  }

  /** @param {ParentNode} root */
  function prepareUploads(root) {
    const form = root.querySelector("form#send");
    if (!form) return;
    // Without scripts, the form takes one file.
    form.querySelector("[name=file]")?.setAttribute("multiple", "");
    // The tray is outside `main`, which the answer to a form replaces.
    attach(form, { Upload: StaffUpload, parent: document.body, dropTarget: () => form, keepAlive: shared.extendSession });
    const link = root.querySelector("#new-link");
    link?.addEventListener("submit", (event) => {
      if (batch.files === 0) return;
      event.preventDefault();
      event.stopPropagation();
      shared.forgive(link);
      isLinkWaiting = true;
      shared.complain(link, "", "Not all files have arrived. Wait for the uploads, or cancel them.");
    });
  }

  // console.js calls this.
  Object.assign(window, { prepareUploads });
})();

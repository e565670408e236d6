// The partner's page: files are sent in parts (tus 1.0.0), with progress, and go on after an interruption. Without it forms do.
'use strict';
(() => {
  const { csrf, who } = document.body.dataset;
  const PART_BYTES = 64 * 1024 * 1024;
  const PAUSE_MAX_MS = 30000;
  const ALIVE_MS = 60000;
  const KEY = `flotilla ${who} `;
  // More at a time would only share the line.
  const AT_ONCE = 3;
  // Of a folder with thousands of files, those that have arrived leave the list.
  const DONE_SHOWN_MAX = 10;
  const NUMBERS_MAX = 100;

  const localTimes = (root) => {
    for (const time of root.querySelectorAll('time')) {
      const at = new Date(time.dateTime);
      if (!Number.isNaN(at.getTime())) time.textContent = at.toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' });
    }
  };
  localTimes(document);

  // The fragment of a guest's link never reaches the server, so the language switch has to carry it along.
  for (const choice of document.querySelectorAll('.languages a')) choice.addEventListener('click', () => { choice.hash = window.location.hash; });

  const element = (name, parent, text, type) => {
    const made = document.createElement(name);
    if (text) made.textContent = text;
    if (type) made.className = type;
    parent.append(made);
    return made;
  };

  // Asks before something that cannot be undone; the button says what happens.
  const confirmed = (question, verb) => new Promise((resolve) => {
    const dialog = element('dialog', document.body);
    const text = element('p', dialog, question);
    text.id = 'question';
    dialog.setAttribute('aria-labelledby', text.id);
    const answers = element('form', dialog, '', 'deeds');
    answers.method = 'dialog';
    element('button', answers, verb, 'danger').value = 'yes';
    element('button', answers, 'Cancel').value = 'no';
    dialog.addEventListener('close', () => { dialog.remove(); resolve(dialog.returnValue === 'yes'); });
    dialog.showModal();
  });
  let isConfirmed = false;
  document.addEventListener('submit', async (event) => {
    const [target, sender] = [event.target, event.submitter];
    const question = sender?.dataset.confirm ?? target.dataset.confirm;
    if (!question || isConfirmed) return;
    event.preventDefault();
    if (!await confirmed(question, sender?.textContent ?? 'OK')) return;
    isConfirmed = true;
    target.requestSubmit(sender);
    isConfirmed = false;
  });

  // One menu at a time, and none when something else is clicked.
  document.addEventListener('click', (event) => {
    for (const menu of document.querySelectorAll('details.menu[open]')) if (!menu.contains(event.target)) menu.open = false;
  });
  document.addEventListener('keydown', (event) => {
    const menu = event.key === 'Escape' && document.querySelector('details.menu[open]');
    if (menu) { menu.open = false; menu.querySelector('summary').focus(); }
  });

  const form = document.getElementById('send');
  if (!form) return;
  const chooser = form.elements.file;
  const tray = document.getElementById('tray');
  const list = tray.querySelector('.uploads');
  const told = document.getElementById('told');
  const overall = document.getElementById('overall');
  const heading = document.getElementById('sending');
  const close = document.getElementById('close');
  const replaces = form.elements.replace;

  const size = (bytes) => {
    const units = ['B', 'kB', 'MB', 'GB', 'TB'];
    let unit = 0;
    while (bytes >= 999.5 && unit + 1 < units.length) { bytes /= 1000; unit += 1; }
    return `${unit > 0 && bytes < 9.95 ? bytes.toFixed(1) : Math.round(bytes)} ${units[unit]}`;
  };
  const span = (seconds) => (seconds < 90 ? `${Math.ceil(seconds)} s` : `${Math.round(seconds / 60)} min`);
  const base64 = (text) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));
  const wait = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });

  // A reason for which trying again is of no use.
  class Refused extends Error {}
  // There is a file of that name already.
  class Taken extends Error {}

  // One request; the answer, or an error when there was none.
  const ask = (method, url, headers, body, begun) => new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open(method, url);
    request.setRequestHeader('Tus-Resumable', '1.0.0');
    request.setRequestHeader('X-CSRF-Token', csrf);
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    request.onload = () => resolve(request);
    request.onerror = () => reject(new Error('No connection'));
    request.onabort = () => reject(new Error('paused'));
    if (begun) begun(request);
    request.send(body);
  });

  const refusal = (answer) => {
    let detail = `The server answered ${answer.status}`;
    let code = '';
    try { const problem = JSON.parse(answer.responseText); detail = problem.title; code = problem.code; } catch { /* no document */ }
    if (answer.status === 401) return new Refused('Your session has ended. Log in again and choose the file again.');
    if (code === 'too-many-uploads') return new Error('Waiting for other uploads of this account');
    const passes = answer.status >= 500 || [408, 409, 423, 429].includes(answer.status);
    return passes && answer.status !== 507 ? new Error(detail) : new Refused(detail);
  };

  const button = (parent, text, name, deed) => {
    const made = element('button', parent, text);
    made.type = 'button';
    made.setAttribute('aria-label', `${text} ${name}`);
    made.addEventListener('click', deed);
    return made;
  };

  // Files that wait for their turn, those under way, and how far all of them have come.
  const batch = {
    waiting: [],
    running: new Set(),
    asking: new Set(),
    paused: new Set(),
    files: 0,
    over: 0,
    failed: 0,
    since: 0,
    bytes: 0,
    came: 0,

    add(file, path) {
      this.since ||= Date.now();
      this.files += 1;
      this.bytes += file.size;
      this.waiting.push([file, path]);
    },

    start() {
      while (this.running.size < AT_ONCE && this.waiting.length > 0) {
        const upload = new Upload(...this.waiting.shift());
        this.running.add(upload);
        upload.run();
      }
      this.show();
    },

    // An upload that waits for a person leaves its place to others.
    leave(upload) {
      this.running.delete(upload);
      this.start();
    },

    end(upload) {
      this.over += 1;
      this.asking.delete(upload);
      this.paused.delete(upload);
      this.leave(upload);
      if (this.isAtWork() || this.paused.size > 0) return;
      this.show();
      if (this.files > 1) told.textContent = heading.textContent;
      Object.assign(this, { files: 0, over: 0, failed: 0, bytes: 0, came: 0, since: 0 });
    },

    isAtWork() { return this.running.size + this.waiting.length + this.asking.size > 0; },

    show() {
      tray.hidden = list.children.length === 0;
      const counted = (count) => `${count} ${count === 1 ? 'file' : 'files'}`;
      const [left, arrived] = [this.files - this.over, counted(this.over - this.failed)];
      if (this.files > 0) heading.textContent = left > 0 ? `Sending ${counted(this.files)}` : `${arrived} sent${this.failed > 0 ? `, ${this.failed} not sent` : ''}`;
      close.hidden = left > 0;
      overall.hidden = this.files < 2;
      const [bar, state, keys] = overall.children;
      bar.max = Math.max(this.bytes, 1);
      bar.value = this.came;
      const seconds = ((Date.now() - this.since) / 1000) * ((this.bytes - this.came) / Math.max(this.came, 1));
      state.textContent = `${this.over} of ${this.files}, ${size(this.came)} of ${size(this.bytes)}${left > 0 && this.came > 0 ? `, about ${span(seconds)} left` : ''}`;
      keys.replaceChildren();
      if (this.asking.size < 2) return;
      for (const [text, answer] of ANSWERS) button(keys, `${text} all`, 'files with names that are taken', () => { for (const upload of [...this.asking]) upload.answer(answer); });
    },
  };

  const ANSWERS = [['Replace', 'replace'], ['Keep both', 'number'], ['Skip', 'skip']];

  // `a.txt`, `a (2).txt`
  const numbered = (path, number) => {
    if (number < 2) return path;
    const name = path.slice(path.lastIndexOf('/') + 1);
    const dot = name.lastIndexOf('.') > 0 ? path.length - name.length + name.lastIndexOf('.') : path.length;
    return `${path.slice(0, dot)} (${number})${path.slice(dot)}`;
  };

  class Upload {
    constructor(file, path) {
      this.file = file;
      this.path = path;
      this.came = 0;
      this.number = 1;
      this.replaces = replaces.checked;
      this.key = `${KEY}${path}\n${file.size}\n${file.lastModified}`;
      this.item = element('li', list);
      element('span', this.item, path).className = 'name';
      this.progress = element('progress', this.item);
      this.progress.max = Math.max(file.size, 1);
      this.progress.value = 0;
      this.progress.setAttribute('aria-label', `Progress of ${path}`);
      this.state = element('span', this.item, 'Waiting');
      this.state.className = 'state';
      const keys = element('span', this.item);
      keys.className = 'keys';
      this.switch = button(keys, 'Pause', path, () => (this.isPaused ? this.resume() : this.pause()));
      this.giveUp = button(keys, 'Cancel', path, () => this.cancel());
    }

    say(text) { this.state.textContent = text; }

    count(bytes) {
      batch.came += bytes - this.came;
      this.came = bytes;
      batch.show();
    }

    show(bytes) {
      this.progress.value = bytes;
      this.count(bytes);
      this.say(`${Math.floor((100 * bytes) / this.progress.max)} % of ${size(this.file.size)}`);
    }

    label(text) {
      this.switch.textContent = text;
      this.switch.setAttribute('aria-label', `${text} ${this.path}`);
    }

    // A person says what is to become of a file whose name is taken.
    ask() {
      batch.asking.add(this);
      this.say('There is already a file with this name.');
      this.switch.hidden = true;
      this.giveUp.hidden = true;
      this.choices = ANSWERS.map(([text, answer]) => button(this.switch.parentNode, text, this.path, () => this.answer(answer)));
      told.textContent = `There is already a file ${this.path}. Replace it, keep both, or skip it?`;
      batch.leave(this);
    }

    answer(answer) {
      batch.asking.delete(this);
      for (const choice of this.choices) choice.remove();
      if (answer === 'skip') { this.failed('Skipped'); return; }
      this.replaces = answer === 'replace';
      this.numbers = answer === 'number';
      this.switch.hidden = false;
      this.giveUp.hidden = false;
      batch.running.add(this);
      this.run();
    }

    pause() {
      this.isPaused = true;
      this.label('Resume');
      if (this.request) this.request.abort();
      this.say('Paused');
      batch.paused.add(this);
      batch.leave(this);
    }

    resume() {
      this.isPaused = false;
      this.label('Pause');
      batch.paused.delete(this);
      batch.running.add(this);
      this.run();
    }

    async cancel() {
      this.isPaused = true;
      this.isOver = true;
      if (this.request) this.request.abort();
      const url = localStorage.getItem(this.key);
      localStorage.removeItem(this.key);
      this.item.remove();
      batch.bytes -= this.file.size;
      batch.files -= 1;
      batch.over -= 1;
      this.count(0);
      batch.end(this);
      if (url) await ask('DELETE', url, {}).catch(() => {});
    }

    async create() {
      const path = numbered(this.path, this.number);
      const headers = { 'Upload-Length': this.file.size, 'Upload-Metadata': `path ${base64(path)}` };
      if (!this.replaces) headers['If-None-Match'] = '*';
      const answer = await ask('POST', '/uploads', headers);
      const url = answer.getResponseHeader('Location');
      if (answer.status === 412 && !this.replaces) {
        if (!this.numbers || this.number === NUMBERS_MAX) throw new Taken();
        this.number += 1;
        return this.create();
      }
      if (answer.status !== 201 || !url) throw refusal(answer);
      localStorage.setItem(this.key, url);
      return url;
    }

    // How much is there; nothing when the upload is not known any more.
    async offset(url) {
      const answer = await ask('HEAD', url, {});
      if (answer.status === 404) return undefined;
      if (answer.status !== 200) throw refusal(answer);
      return Number(answer.getResponseHeader('Upload-Offset'));
    }

    async part(url, offset) {
      const headers = { 'Content-Type': 'application/offset+octet-stream', 'Upload-Offset': offset };
      const body = this.file.slice(offset, offset + PART_BYTES);
      try {
        const answer = await ask('PATCH', url, headers, body, (request) => {
          this.request = request;
          request.upload.onprogress = (event) => { if (!this.isPaused) this.show(Math.min(offset + event.loaded, this.file.size)); };
        });
        if (answer.status !== 204) throw refusal(answer);
        return Number(answer.getResponseHeader('Upload-Offset'));
      } finally {
        this.request = undefined;
      }
    }

    async send() {
      let url = localStorage.getItem(this.key) || await this.create();
      let offset = await this.offset(url);
      if (offset === undefined) {
        localStorage.removeItem(this.key);
        url = await this.create();
        offset = await this.offset(url);
      }
      if (offset > 0 && offset < this.file.size) this.from = offset;
      while (offset < this.file.size && !this.isPaused) {
        this.show(offset);
        offset = await this.part(url, offset);
      }
      return offset >= this.file.size;
    }

    async run() {
      if (this.isRunning) return;
      this.isRunning = true;
      let pause = 1000;
      while (!this.isPaused) {
        try {
          if (await this.send()) { this.done(); break; }
        } catch (error) {
          if (this.isPaused) break;
          if (error instanceof Taken) { this.isRunning = false; this.ask(); return; }
          if (error instanceof Refused) { this.failed(error.message); break; }
          this.say(`${error.message}. Trying again…`);
          await wait(pause);
          pause = Math.min(pause * 2, PAUSE_MAX_MS);
        }
      }
      this.isRunning = false;
      // Resumed before the broken part had ended.
      if (!this.isPaused && !this.isOver) this.run();
    }

    done() {
      this.isOver = true;
      const url = localStorage.getItem(this.key);
      if (url) this.showNotice(url).catch(() => {});
      localStorage.removeItem(this.key);
      this.progress.value = this.progress.max;
      this.item.classList.add('done');
      this.switch.remove();
      this.giveUp.remove();
      const name = this.number > 1 ? ` as ${numbered(this.path, this.number)}` : '';
      this.say(this.from ? `Sent${name}, resumed at ${size(this.from)}` : `Sent${name}`);
      told.textContent = `${this.path} was sent`;
      this.count(this.file.size);
      const done = list.querySelectorAll('.done');
      if (done.length > DONE_SHOWN_MAX) done[0].remove();
      batch.end(this);
      renewSoon();
    }

    // A stored file may still go nowhere, such as one with a temporary name. Its line then stays in the list.
    async showNotice(url) {
      const notice = (await ask('HEAD', url, {})).getResponseHeader('Flotilla-Notice');
      if (!notice) return;
      this.item.classList.replace('done', 'failed');
      this.say(`Stored. ${decodeURIComponent(notice)}`);
      told.textContent = `${this.path}: ${this.state.textContent}`;
      if (!this.item.isConnected) list.append(this.item);
    }

    failed(reason) {
      this.isOver = true;
      batch.failed += 1;
      this.item.classList.add('failed');
      this.switch.remove();
      this.giveUp.remove();
      this.say(reason);
      told.textContent = `${this.path}: ${reason}`;
      batch.end(this);
    }
  }

  // The list of files anew, without what is open on the page being lost.
  const renew = async () => {
    const answer = await fetch(window.location.pathname + window.location.search.replace(/[?&]notice=[^&]*/, ''));
    if (!answer.ok || answer.redirected) return;
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
    const files = page.getElementById('files');
    if (!files) return;
    document.getElementById('files').replaceWith(files);
    prepare(files);
  };
  // Once for files that arrive together, and not while something is chosen or filled in.
  let renewal;
  const renewSoon = () => {
    clearTimeout(renewal);
    renewal = setTimeout(() => (document.querySelector('#files :checked, #files details[open]') ? renewSoon() : renew()), 300);
  };

  // The keys of the uploads of this visit.
  const taken = new Set();
  // Pairs of a file and its path below the folder that is shown.
  const take = (files) => {
    const folder = [form.dataset.folder, form.elements.into.value.trim().replace(/^\/+|\/+$/g, '')].filter(Boolean).join('/');
    for (const [file, name] of files) {
      const path = folder ? `${folder}/${name}` : name;
      for (const left of list.querySelectorAll('[data-left]')) if (left.dataset.left === `${path}\n${file.size}\n${file.lastModified}`) left.remove();
      taken.add(`${KEY}${path}\n${file.size}\n${file.lastModified}`);
      batch.add(file, path);
    }
    batch.start();
  };

  // All files of what was dropped: a folder tells of a hundred at a time.
  const unfold = async (entry, path) => {
    if (entry.isFile) return [[await new Promise((resolve, reject) => { entry.file(resolve, reject); }), path]];
    const reader = entry.createReader();
    const found = [];
    for (;;) {
      const some = await new Promise((resolve, reject) => { reader.readEntries(resolve, reject); });
      if (some.length === 0) return found;
      for (const child of some) found.push(...await unfold(child, `${path}/${child.name}`));
    }
  };
  const takeDropped = async (transfer) => {
    const entries = [...transfer.items].map((item) => item.webkitGetAsEntry && item.webkitGetAsEntry()).filter(Boolean);
    if (entries.length === 0) { take([...transfer.files].map((file) => [file, file.name])); return; }
    try {
      for (const entry of entries) take(await unfold(entry, entry.name));
    } catch (error) {
      told.textContent = `Not everything could be read: ${error.message}`;
      told.className = 'alert bad';
    }
  };

  // What an earlier visit has left unfinished.
  const showLeft = async () => {
    batch.show();
    for (const key of Object.keys(localStorage).filter((one) => one.startsWith(KEY))) {
      const [path, bytes] = key.slice(KEY.length).split('\n');
      // The last part may have arrived after the page was left. An upload that the server no longer has cannot be resumed.
      const answer = await ask('HEAD', localStorage.getItem(key), {}).catch(() => undefined);
      if (taken.has(key)) continue;
      if (answer?.status === 200 && answer.getResponseHeader('Upload-Offset') === bytes) { localStorage.removeItem(key); continue; }
      const text = answer?.status === 404
        ? 'This upload can no longer be resumed. If the file has not arrived, send it again.'
        : `Interrupted. To resume, choose the same file (${size(Number(bytes))}) again.`;
      const item = element('li', list);
      item.dataset.left = key.slice(KEY.length);
      element('span', item, path).className = 'name';
      element('span', item, text).className = 'state';
      const keys = element('span', item);
      keys.className = 'keys';
      button(keys, 'Cancel', path, async () => {
        const url = localStorage.getItem(key);
        localStorage.removeItem(key);
        item.remove();
        batch.show();
        await ask('DELETE', url, {}).catch(() => {});
      });
      heading.textContent = 'Unfinished uploads';
    }
    batch.show();
  };

  // The list: sorted by a click on a heading, and several files chosen at once.
  const order = { by: 'name', isDown: false };
  const sort = (table) => {
    const value = { name: (row) => row.dataset.name, size: (row) => Number(row.dataset.size ?? -1), when: (row) => row.dataset.when ?? '' }[order.by];
    const compare = new Intl.Collator(undefined, { numeric: true }).compare;
    const rows = [...table.tBodies[0].rows].sort((one, other) => {
      const [a, b] = [value(one), value(other)];
      return (order.isDown ? -1 : 1) * (typeof a === 'number' ? a - b : compare(a, b)) || compare(one.dataset.name, other.dataset.name);
    });
    table.tBodies[0].append(...rows);
    for (const head of table.querySelectorAll('[data-sort]')) {
      const isIt = head.dataset.sort === order.by;
      head.setAttribute('aria-sort', isIt ? (order.isDown ? 'descending' : 'ascending') : 'none');
    }
  };
  const prepare = (files) => {
    localTimes(files);
    const table = files.querySelector('table');
    if (!table) return;
    if (table.hasAttribute('data-whole')) {
      for (const head of table.querySelectorAll('[data-sort]')) {
        const name = head.textContent;
        head.textContent = '';
        element('button', head, name, 'quiet').addEventListener('click', () => {
          Object.assign(order, { by: head.dataset.sort, isDown: order.by === head.dataset.sort ? !order.isDown : head.dataset.sort !== 'name' });
          sort(table);
        });
      }
      sort(table);
    }
    const all = files.querySelector('#all');
    const boxes = [...files.querySelectorAll('[name=name]')];
    const count = () => {
      const chosen = boxes.filter((box) => box.checked).length;
      files.querySelector('#count').textContent = `${chosen} selected`;
      files.querySelector('#chosen').hidden = chosen === 0;
      all.checked = chosen === boxes.length;
      all.indeterminate = chosen > 0 && !all.checked;
    };
    all.hidden = false;
    all.addEventListener('change', () => { for (const box of boxes) box.checked = all.checked; count(); });
    table.addEventListener('change', count);
    count();
  };
  prepare(document.getElementById('files'));

  // What is chosen is sent at once: the fields become buttons, and the options follow them.
  form.classList.add('scripted');
  form.querySelector('button.primary').hidden = true;
  const options = document.getElementById('options');
  options.open = false;
  form.append(options);
  close.addEventListener('click', () => { for (const item of list.querySelectorAll('.done, .failed')) item.remove(); batch.show(); });
  form.querySelector('.hint').hidden = false;
  form.addEventListener('submit', (event) => event.preventDefault());
  chooser.addEventListener('change', () => { take([...chooser.files].map((file) => [file, file.name])); chooser.value = ''; });
  const tree = document.getElementById('tree');
  tree.hidden = false;
  tree.querySelector('input').addEventListener('change', (event) => {
    take([...event.target.files].map((file) => [file, file.webkitRelativePath || file.name]));
    event.target.value = '';
  });
  document.addEventListener('dragover', (event) => { event.preventDefault(); form.classList.add('over'); });
  document.addEventListener('dragleave', (event) => { if (!event.relatedTarget) form.classList.remove('over'); });
  document.addEventListener('drop', (event) => {
    event.preventDefault();
    form.classList.remove('over');
    takeDropped(event.dataTransfer);
  });
  window.addEventListener('beforeunload', (event) => { if (batch.isAtWork()) event.preventDefault(); });
  setInterval(() => { if (batch.isAtWork()) fetch('/web/alive'); }, ALIVE_MS);
  showLeft();
})();

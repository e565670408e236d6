// The secret of a mailed link stands behind "#", which the browser keeps to itself. This script only copies it into the form: a click sends it.
'use strict';
(() => {
  const field = document.querySelector('#link input');
  if (!(field instanceof HTMLInputElement)) return;
  const fill = () => {
    field.value = window.location.hash.slice(1);
    document.getElementById('link')?.toggleAttribute('hidden', field.value !== '');
  };
  window.addEventListener('hashchange', fill);
  fill();
})();

// A browser shows no answer to an upload that the server refuses halfway, so the limits of a file request are checked first.
(() => {
  const field = document.querySelector('input[data-bytes-left]');
  if (!(field instanceof HTMLInputElement)) return;
  field.addEventListener('change', () => {
    const files = Array.from(field.files ?? []);
    const bytes = files.reduce((sum, file) => sum + file.size, 0);
    const fits = files.length <= Number(field.dataset.filesLeft) && bytes <= Number(field.dataset.bytesLeft);
    field.setCustomValidity(fits ? '' : (field.dataset.tooMuch ?? ''));
    field.reportValidity();
  });
})();

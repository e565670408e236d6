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

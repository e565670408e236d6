// ESLint's recommended rules. `cargo xtask scripts` sets SCRIPT_RUNTIME to "browser" or "node", and NODE_PATH to the installed packages.
const js = require("@eslint/js");
const globals = require("globals");

const browser = [{ languageOptions: { globals: globals.browser } }];
const node = [
  { files: ["**/*.js", "**/*.cjs"], languageOptions: { globals: globals.node } },
  // An ES module has no `require` and no `__dirname`.
  { files: ["**/*.mjs"], languageOptions: { globals: globals.nodeBuiltin } },
];

module.exports = [js.configs.recommended, ...(process.env.SCRIPT_RUNTIME === "browser" ? browser : node)];

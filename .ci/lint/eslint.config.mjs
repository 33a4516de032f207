import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  // Browser tests run in Node.js and send functions to the page.
  { languageOptions: { globals: { ...globals.node, ...globals.browser } } },
  {
    // The scripts of a console folder share one scope. tsc sees them together, so it checks for undefined names.
    files: ['transport/console/asset/**/*.js'],
    languageOptions: { sourceType: 'script' },
    rules: { 'no-undef': 'off', 'no-unused-vars': ['error', { vars: 'local' }], 'no-redeclare': ['error', { builtinGlobals: false }] },
  },
];

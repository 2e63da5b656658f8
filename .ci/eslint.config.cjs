const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  js.configs.recommended,
  { ignores: ['src/Api/Ui/Page/**'], languageOptions: { globals: globals.node } },
  {
    // The console's scripts are joined into one, so they share top-level names. tsc finds the undefined ones.
    files: ['src/Api/Ui/Page/**/*.js'],
    languageOptions: { sourceType: 'script' },
    rules: { 'no-undef': 'off', 'no-unused-vars': ['error', { vars: 'local' }] },
  },
];

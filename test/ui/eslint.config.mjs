// test/ui/lint.sh copies this file to build/lint, where the import is found.
import js from '@eslint/js';

// Whatever parses a string as HTML would let a name or a log line become markup.
const HTML_SINKS = '/^(innerHTML|outerHTML|insertAdjacentHTML|srcdoc|setHTML|setHTMLUnsafe|parseHTMLUnsafe|' +
    'createContextualFragment|DOMParser|parseFromString|execCommand)$/';
const message = 'Build elements with h() from dom.js, so that text stays text.';

export default [
    js.configs.recommended,
    {
        linterOptions: {noInlineConfig: true},
        rules: {
            'no-undef': 'off', // tsc knows the browser's names.
            'no-unused-vars': ['error', {argsIgnorePattern: '^_'}],
            'no-var': 'error',
            'prefer-const': 'error',
            'eqeqeq': ['error', 'smart'],
            'no-eval': 'error',
            'no-new-func': 'error',
            'no-script-url': 'error',
            'no-restricted-properties': ['error',
                {object: 'document', property: 'write', message},
                {object: 'document', property: 'writeln', message}],
            'no-restricted-syntax': ['error',
                {selector: `Identifier[name=${HTML_SINKS}]`, message},
                {selector: `Literal[value=${HTML_SINKS}]`, message}],
        },
    },
];

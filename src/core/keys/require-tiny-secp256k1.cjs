// tiny-secp256k1 compiles its WebAssembly as soon as it is loaded, so we load it only when it is needed. This file is CommonJS because
// a plain `require` is the only import that is lazy and synchronous, and that esbuild also bundles.
exports.requireTinySecp256k1 = () => require('tiny-secp256k1')

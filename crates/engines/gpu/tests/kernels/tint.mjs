// node tint.mjs FOLDER LIST: compiles each kernel of the JSON file LIST with the Dawn that npm installed in FOLDER.
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

const [folder, list] = process.argv.slice(2);
const { create } = await import(pathToFileURL(`${folder}/node_modules/webgpu/index.js`));
// The null back end runs Tint's parser, resolver and validation, and needs no driver.
const gpu = create(["backend=null"]);
const adapter = await gpu.requestAdapter();
const device = await adapter.requestDevice();

let compiled = 0;
for (const { name, code, constants } of JSON.parse(readFileSync(list, "utf8"))) {
    const module = device.createShaderModule({ code });
    try {
        await device.createComputePipelineAsync({ layout: "auto", compute: { module, constants } });
        compiled += 1;
    } catch (error) {
        const { messages } = await module.getCompilationInfo();
        console.error(name, error.message, ...messages.map((each) => `line ${each.lineNum}: ${each.message}`));
        process.exitCode = 1;
    }
}
console.log(`${compiled} kernels compile`);
// Dawn keeps the process alive.
process.exit();

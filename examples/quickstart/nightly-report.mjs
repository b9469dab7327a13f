/** A job that calls the control plane once. Usage: node nightly-report.mjs URL */
const headers = { 'X-Node-Token': process.env.NODE_TOKEN, 'User-Agent': 'nightly-report/1' };
const { status } = await fetch(process.argv[2], { headers });
process.exitCode = status === 200 ? 0 : 1;

#!/usr/bin/env node
// The command kith of this package. pnpm, Yarn and `npm install -g` link only the commands of direct dependencies, so it
// starts the one in the package for this system.
import { spawn } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { constants as os } from "node:os";
import { binaryPath } from "./installation.js";

const forwarded = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

function main(args: string[]): void {
  const binary = binaryPath();
  const damaged = args.find((arg) => arg.includes("\ufffd"));
  if (damaged !== undefined) {
    throw new Error(`Node.js cannot pass on the argument ${JSON.stringify(damaged)}, which may not be UTF-8; run ${binary} directly`);
  }
  const { KITH_BINARY: _, ...env } = process.env; // it may name this script
  const { execve } = process as { execve?: (file: string, args: string[], env: NodeJS.ProcessEnv) => never };
  if (execve === undefined || process.platform === "win32" || !binary.includes("/")) {
    runAsChild(binary, args, env);
    return;
  }
  accessSync(binary, constants.X_OK); // execve aborts the process if it fails
  execve(binary, [binary, ...args], env); // the command gets this process id, so that even SIGKILL reaches it
}

function runAsChild(binary: string, args: string[], env: NodeJS.ProcessEnv): void {
  const child = spawn(binary, args, { stdio: "inherit", env });
  // On Windows the console notifies both processes, and kill would end the command without its shutdown.
  for (const signal of forwarded) process.on(signal, () => process.platform === "win32" || child.kill(signal));
  child.on("error", fail);
  child.on("exit", (code, signal) => {
    process.exitCode = code ?? 128 + os.signals[signal as NodeJS.Signals];
  });
}

function fail(e: unknown): void {
  console.error(`kith: error: ${(e as Error).message}`);
  process.exitCode = 1;
}

try {
  main(process.argv.slice(2));
} catch (e) {
  fail(e);
}

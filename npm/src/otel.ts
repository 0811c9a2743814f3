import { invalid, isExpected } from "./errors.js";
import type { Header } from "./header.js";
import type { Tracer } from "./tracer.js";

interface Span {
  setStatus(status: { code: number; message?: string }): unknown;
  end(): void;
}

/** The part of the module `@opentelemetry/api` that otelTracer uses. This package does not depend on that module. */
export interface OpenTelemetry<Context> {
  readonly ROOT_CONTEXT: Context;
  readonly SpanKind: Readonly<Record<"CLIENT" | "SERVER" | "PRODUCER" | "CONSUMER", number>>;
  readonly SpanStatusCode: { readonly ERROR: number };
  readonly context: { active(): Context; with(context: Context, run: () => Promise<void>): Promise<void> };
  readonly propagation: { extract(context: Context, header: Header): Context; inject(context: Context, header: Header): void };
  readonly trace: {
    getTracer(name: string): { startSpan(name: string, options: object, parent: Context): Span };
    setSpan(context: Context, span: Span): Context;
  };
}

/**
 * Returns a tracer that makes a span for each call at both ends. That of the handler is a child of that of the caller:
 *
 *	setTracer(otelTracer(require("@opentelemetry/api")));
 */
export function otelTracer<Context>(api: OpenTelemetry<Context>): Tracer {
  if (typeof api?.trace?.getTracer !== "function") throw invalid('otelTracer: want the module "@opentelemetry/api"');
  const { context, propagation, trace, ROOT_CONTEXT, SpanKind, SpanStatusCode } = api;
  const tracer = trace.getTracer("kith-p2p");
  const kinds = { request: [SpanKind.CLIENT, SpanKind.SERVER], send: [SpanKind.PRODUCER, SpanKind.CONSUMER] };
  return ({ incoming, mode, service, port, peer, header }, next) => {
    const parent = incoming ? propagation.extract(ROOT_CONTEXT, header) : context.active();
    const attributes = { "rpc.system": "kith", "kith.port": port || undefined, "kith.peer": peer || undefined };
    const span = tracer.startSpan(service || String(port), { kind: kinds[mode][Number(incoming)], attributes }, parent);
    const inner = trace.setSpan(parent, span);
    const entries = {};
    if (!incoming) propagation.inject(inner, entries);
    const fail = (e: unknown) => {
      if (!isExpected(e)) span.setStatus({ code: SpanStatusCode.ERROR, message: Object(e).message });
      span.end();
    };
    return context.with(inner, () => next(entries)).then(() => span.end(), fail);
  };
}

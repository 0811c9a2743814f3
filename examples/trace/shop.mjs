// Sends one request to the service orders, and prints its spans: node shop.mjs PKI SEED
import api from "@opentelemetry/api";
import { NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { Node, otelTracer, setTracer } from "kith-p2p";

// A real program has an exporter for OTLP in its place.
const printer = {
  export(spans, done) {
    for (const span of spans) {
      const { traceId, spanId } = span.spanContext();
      const kind = api.SpanKind[span.kind].toLowerCase();
      console.log("span", traceId, spanId, span.parentSpanContext?.spanId ?? "-", "shop", kind, span.name);
    }
    done({ code: 0 });
  },
  async shutdown() {},
};
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(printer)] });
provider.register();
setTracer(otelTracer(api));

const [pki, seed] = process.argv.slice(2);
const files = { ca_cert_file: `${pki}/ca.pem`, cert_file: `${pki}/shop.crt`, key_file: `${pki}/shop.key` };
const node = await Node.start({ ...files, local_host: "127.0.0.1:0", seed_host: seed });

// Baggage reaches every later service. A header reaches only the next one.
const baggage = api.propagation.createBaggage({ tenant: { value: "t1" } });
const context = api.propagation.setBaggage(api.context.active(), baggage);
await api.trace.getTracer("shop").startActiveSpan("checkout", {}, context, async (span) => {
  const reply = await node.service("orders").request("pizza", { header: { user: "ann" }, timeout: 60_000 });
  console.log(`reply ${reply}`);
  span.end();
});
await node.close();
await provider.shutdown();

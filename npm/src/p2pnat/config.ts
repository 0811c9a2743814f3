/** The configuration of P2PNat; `kith config explain` describes the keys. All times are in milliseconds. */
export interface P2PConfig {
  ca_cert_file: string;
  cert_file: string;
  key_file: string;
  local_host: string;
  seed_host: string;
  seed_host_name: string;
  phi_threshold: number;
  sampling_window_size: number;
  max_interval: number;
  initial_interval: number;
  unlive_node_grace_period: number;
  connect_timeout: number;
  version: [number, number, number];
  seed_amount: number;
  not_seed_amount: number;
  sync_timeout: number;
  heartbeat_interval: number;
  collect_interval: number;
  /** A token of `kith invite`, with which the node needs no other key. */
  invitation?: string;
  invitation_file?: string;
  invitation_name?: string;
  /** Accepts certificates without an extendedKeyUsage, even if they were issued for other purposes. Every member needs it. */
  accept_missing_eku?: boolean;
  /** With "use", the certificate may have an RSA key, be shared, and be renewed with a new key. Other members need at least "accept". */
  process_keys?: "off" | "accept" | "use";
  /** Makes this node a light member, which neither listens nor gossips: for devices, and jobs that address no device. */
  light?: boolean;
  /** How long the connections that this node dials wait during an outage or a change of address. With 0, the default, they fail. */
  resume_timeout?: number;
  /** How long accepted connections wait at most. The default is 600000, and 0 turns resumption off. */
  max_resume_timeout?: number;
  [key: string]: unknown;
}

/**
 * The defaults of P2PNat, for programs that were written for it. The timing is slow: without these values, a failed member
 * is noticed after 7 s instead of 30 s.
 */
export const p2pConfigDefault: P2PConfig = {
  ca_cert_file: "",
  cert_file: "",
  key_file: "",
  local_host: "0.0.0.0:8080",
  seed_host: "",
  seed_host_name: "",
  phi_threshold: 8,
  sampling_window_size: 1000,
  max_interval: 10000,
  initial_interval: 5000,
  unlive_node_grace_period: 30000,
  connect_timeout: 5000,
  version: [0, 1, 0],
  seed_amount: 1,
  not_seed_amount: 1,
  sync_timeout: 5000,
  heartbeat_interval: 5000,
  collect_interval: 30000,
};

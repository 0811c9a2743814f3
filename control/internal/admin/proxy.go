package admin

// A Proxy is a document of the operation proxy. The first one has the Address, and each further one a Note.
type Proxy struct {
	Schema  int    `json:"schema"`
	Address string `json:"address,omitempty"`
	// Note is a line about connections. Warning means that they have failed.
	Note    string `json:"note,omitempty"`
	Warning bool   `json:"warning,omitempty"`
}

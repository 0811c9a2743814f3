package admin

// AccessLog is the result of the operation access_log.
type AccessLog struct {
	Path  string `json:"path"`            // absolute; empty if the node writes no file
	Error string `json:"error,omitempty"` // why the latest entries are not in the file
	// Stream reports that Path is the standard output of the node or a pipe, which cannot be read back.
	Stream bool `json:"stream,omitempty"`
}

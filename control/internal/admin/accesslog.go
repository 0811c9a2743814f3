package admin

// AccessLog is the result of the operation access_log.
type AccessLog struct {
	Path  string `json:"path"`            // absolute; empty if the node writes no file
	Error string `json:"error,omitempty"` // why the latest entries are not in the file
}

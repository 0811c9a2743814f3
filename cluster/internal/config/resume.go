package config

import "time"

// The bounds of a resume timeout in milliseconds. A smaller number is probably meant as seconds.
const (
	minResume, maxResume = 100, 86_400_000
	resumeRule           = "must be a whole number of milliseconds from 100 to 86400000 (24 h), or 0 for no resumption"
)

func (v value) resumeTimeout() (time.Duration, bool) {
	ms, ok := v.whole(0, maxResume)
	return time.Duration(ms) * time.Millisecond, ok && (ms == 0 || ms >= minResume)
}

func setResumeTimeout(c *Config, v value) error {
	timeout, ok := v.resumeTimeout()
	return put(&c.ResumeTimeout, timeout, v.numeric(ok))
}

func setMaxResumeTimeout(c *Config, v value) error {
	timeout, ok := v.resumeTimeout()
	if timeout == 0 {
		timeout = -1 // in a cluster.Node, 0 selects the default
	}
	return put(&c.MaxResumeTimeout, timeout, v.numeric(ok))
}

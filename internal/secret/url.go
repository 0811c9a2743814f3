package secret

import "strings"

// hidePasswords replaces the password in each SCHEME://USER:PASSWORD@HOST, even if it is not escaped properly.
func hidePasswords(text string) string {
	parts := strings.Split(text, "://")
	for i := 1; i < len(parts); i++ {
		url := parts[i]
		if end := strings.IndexAny(url, " \t\r\n\""); end >= 0 {
			url = url[:end]
		}
		colon, at := strings.Index(url, ":"), strings.LastIndex(url, "@")
		if colon < 0 || at < colon || strings.ContainsAny(url[:colon], "/[") {
			continue
		}
		afterDigits := strings.TrimLeft(url[colon+1:], "0123456789")
		if isPort := afterDigits[0] == '/' && url[colon+1] != '/'; !isPort {
			parts[i] = url[:colon+1] + Hidden + parts[i][at:]
		}
	}
	return strings.Join(parts, "://")
}

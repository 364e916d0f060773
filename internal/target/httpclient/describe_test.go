package httpclient

import (
	"net/http"
	"strings"
	"testing"
)

func TestDescribeMasksBeforeItCuts(t *testing.T) {
	tag := `<input value="` + strings.Repeat("x7", maxQuotedLength) + "\"\n  name=csrf> Log in"
	location := http.Header{"Location": {"/cb?code=made7up9x;jsessionid=0F3A9C"}}
	for want, r := range map[string]Response{
		`HTTP 200 OK: <input value="***" name=csrf> Log in`: {Status: 200, Body: []byte(tag)},
		"HTTP 302 Found to /cb?code=***;jsessionid=***":     {Status: 302, Header: location},
	} {
		if got := r.Describe(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

package httpclient

import (
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/sys/httpproxy"
	"brownout/internal/target/jsonfield"
)

// HasStatus reports whether a list of codes and classes, such as 404 and 2xx, includes the status of the response.
func (r Response) HasStatus(list []string) bool {
	code := strconv.Itoa(r.Status)
	return slices.Contains(list, code) || slices.Contains(list, code[:1]+"xx")
}

// Matches reports whether the response fits a scenario's description. A description without a status applies to 2xx and
// 3xx, because an error page lacks every field. expand replaces the placeholders in the field's path and in the value.
func (r Response) Matches(m plan.ReplyMatch, expand func(string) string) bool {
	if m.Status == nil {
		m.Status = []string{"2xx", "3xx"}
	}
	if !r.HasStatus(m.Status) {
		return false
	}

	text := strings.TrimSpace(string(r.Body))
	isEmpty := text == ""
	switch {
	case m.Header != "":
		text = r.Header.Get(m.Header)
		isEmpty = text == ""
	case m.Field != "":
		doc, err := jsonfield.Parse(r.Body)
		if err != nil {
			return false
		}
		text, _ = doc.Text(expand(m.Field))
		isEmpty = isEmptyField(doc, expand(m.Field))
	case m.Value == "" && !m.Empty:
		return true
	}

	if m.Value != "" {
		return httpproxy.MatchGlob(expand(m.Value), text)
	}
	return isEmpty == m.Empty
}

func isEmptyField(doc jsonfield.Document, path string) bool {
	text, _ := doc.Text(path)
	return doc.IsEmpty(path) || text == "" || text == "{}"
}

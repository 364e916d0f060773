package scenarios

import (
	"fmt"
	"regexp"
	"strings"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// A ReplyMatch describes what an HTTP response looks like, by its status, a header, a JSON field or its body.
type ReplyMatch = plan.ReplyMatch

var statusRegexp = regexp.MustCompile(`^[2-5](\d\d|xx)$`)

// replyMatchSpec returns the spec that decodes the description of a response. A status alone, or a list of statuses,
// is short for the field status.
func replyMatchSpec(doc string, dest **ReplyMatch) *spec {
	m := new(ReplyMatch)
	oneStatus := &scalarSpec{example: "200", normalize: strings.ToLower, set: func(text string) error {
		if !statusRegexp.MatchString(text) {
			return &hintedError{fmt.Sprintf("%q is not a status", text), "write a code such as 404, or a class such as 2xx"}
		}
		m.Status = append(m.Status, text)
		return nil
	}}
	status := &spec{
		doc:    "the statuses that the response may have (default 2xx and 3xx)",
		scalar: oneStatus, maxItems: 50,
		itemSpec: func(int) *spec { return &spec{doc: "a status code, or a class such as 2xx", scalar: oneStatus} },
	}

	const testBody = `write value: "*TEXT*", or empty: true`
	return &spec{
		doc: doc, scalar: oneStatus, maxItems: status.maxItems, itemSpec: status.itemSpec,
		beforeDecode: func(*yamldoc.Node) { *dest = m },
		afterDecode:  func() (string, error) { return checkReplyMatch(*m) },
		rejectedKeys: map[string]string{"body": testBody, "contains": testBody, "match": testBody},
		fields: []field{
			{"status", false, status},
			{"header", false, textSpec("the header to test. Without `value` or `empty`, it must be present",
				"Location", &m.Header)},
			{"field", false, textSpec("the JSON field to test. Without `value` or `empty`, it must not be empty",
				"data.saved", &m.Field)},
			{"value", false, textSpec("the expected text of the header, the field or else the whole body, in which "+
				"`*` stands for any text", "ok", &m.Value)},
			{"empty", false, boolSpec("if true, the header, the field or else the whole body must be missing or "+
				"empty. A field may also be null, false or 0", func(isSet bool) { m.Empty = isSet })},
		},
	}
}

// checkReplyMatch returns an error, and the name of its field, if the conditions contradict each other or are missing.
func checkReplyMatch(m ReplyMatch) (string, error) {
	switch {
	case m.Header != "" && m.Field != "":
		return "field", &hintedError{"header and field exclude each other", "remove one of them"}
	case m.Value != "" && m.Empty:
		return "empty", &hintedError{"value and empty exclude each other", "remove one of them"}
	case strings.HasPrefix(m.Field, "$.") || strings.ContainsAny(m.Field, "[]"):
		return "field", &hintedError{
			fmt.Sprintf("%q is not the path of a JSON field", m.Field),
			"join names and array indexes with dots, as in items.0.id",
		}
	case m.Status == nil && m.Header+m.Field+m.Value == "" && !m.Empty:
		return "status", &hintedError{"there is no condition", "add status, header, field, value or empty: true"}
	}
	return "", nil
}

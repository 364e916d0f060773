package livecluster

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestControlURLAnswersWithAStatusAndRecordsRefusals(t *testing.T) {
	do := func(_ context.Context, req request) (reply, error) {
		switch req.ID {
		case "unverified":
			return reply{ID: "f1"}, UnverifiedError("no effect")
		case "unsupported":
			return reply{}, errors.ErrUnsupported
		}
		return reply{}, nil
	}
	const info = `{"verb": "info"}`
	largest := info + strings.Repeat(" ", maxRequestBytes-len(info))

	for _, tt := range []struct {
		name, method, path, body string
		status                   int
		isRefusal                bool
	}{
		{"valid", "POST", "/token", info, http.StatusOK, false},
		{"a byte order mark", "POST", "/token", "\ufeff" + info, http.StatusOK, false},
		{"no token", "POST", "/", info, http.StatusForbidden, false},
		{"a part of the token", "POST", "/toke", info, http.StatusForbidden, false},
		{"GET", "GET", "/token", info, http.StatusMethodNotAllowed, false},
		{"largest", "POST", "/token", largest, http.StatusOK, false},
		{"too large", "POST", "/token", largest + " ", http.StatusRequestEntityTooLarge, true},
		{"not JSON", "POST", "/token", "verb=add", http.StatusBadRequest, true},
		{"a misplaced field", "POST", "/token", `{"verb": "add", "for": "1s"}`, http.StatusBadRequest, true},
		{"two requests", "POST", "/token", info + info, http.StatusBadRequest, false},
		{"unverified", "POST", "/token", `{"verb": "add", "id": "unverified"}`, http.StatusConflict, false},
		{"unsupported", "POST", "/token", `{"verb": "add", "id": "unsupported"}`, http.StatusNotImplemented, true},
	} {
		isRefusal := false
		handler := &controlHandler{path: "/token", do: do, onRefusal: func(error) { isRefusal = true }}
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(tt.method, tt.path, strings.NewReader(tt.body)))

		if response.Code != tt.status || isRefusal != tt.isRefusal {
			t.Errorf("%s: status %d, refusal %v: %s", tt.name, response.Code, isRefusal, response.Body)
		}
	}
}

func TestControlURLRefusesThePrivilegedVerbs(t *testing.T) {
	for _, verb := range []string{"down", "enter", "diagnose"} {
		_, err := new(Server).handleControl(t.Context(), request{Verb: verb})
		if err == nil || !strings.Contains(err.Error(), "unknown verb") {
			t.Errorf("%s: got %v, want an unknown verb", verb, err)
		}
	}
}

func TestEntryIsAnObjectOrYAMLText(t *testing.T) {
	for entry, want := range map[string]string{"{\n\t\"a\": 1\n}": `{"a":1}`, `"a: 1"`: "a: 1", "": ""} {
		if got := entryText([]byte(entry)); got != want {
			t.Errorf("%q: got %q, want %q", entry, got, want)
		}
	}
}

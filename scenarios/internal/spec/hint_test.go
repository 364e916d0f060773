package spec

import "testing"

func TestErrorsCanBeComparedAndUsedAsMapKeys(t *testing.T) {
	seen := map[Error]bool{{Msg: "unknown field"}: true}
	if !seen[Error{Msg: "unknown field"}] || seen[Error{Msg: "other"}] {
		t.Errorf("lookups in %v", seen)
	}
}

package run

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Flatten stores each leaf value of v's JSON form in all, keyed by its path.
func Flatten(all map[string]string, path string, v any) {
	b, _ := json.Marshal(v) // Marshaling these plain types cannot fail.
	var tree any
	_ = json.Unmarshal(b, &tree)
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, child := range v {
				walk(strings.TrimPrefix(path+"."+name, "."), child)
			}
		case []any:
			for i, child := range v {
				walk(fmt.Sprintf("%s[%d]", path, i), child)
			}
		case nil, string:
			all[path] = fmt.Sprint(v)
		default:
			b, _ := json.Marshal(v)
			all[path] = string(b)
		}
	}
	walk(path, tree)
}

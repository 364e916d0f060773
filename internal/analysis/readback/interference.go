package readback

import (
	"iter"
	"net/http"
	"slices"
	"strings"

	"brownout/internal/plan"
)

// An interference records the resources that the load may have changed by key, as DELETE /orders/{key.number} does.
// Such a request may remove or repeat the effect of another request whose id happens to equal the key's number. Each
// map holds the name of one request for each path. Their size is bounded by the number of keys.
type interference struct {
	changed map[string]string // the paths of writes, and their parents
	deleted map[string]string // the paths of deletions
}

// add records a request that may have taken effect.
func (in interference) add(r *plan.HTTPRequest, key string) {
	path, _, _ := strings.Cut(r.Path, "?")
	isRead := slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodOptions}, r.Method)
	if isRead || plan.HasPlaceholder(path, "{id}") || plan.HasPlaceholder(path, "{value}") {
		return
	}
	path = strings.ReplaceAll(path, "{key}", key)
	path = strings.ReplaceAll(path, "{key.number}", strings.TrimPrefix(key, "k"))
	path = strings.Clone(strings.TrimSuffix(path, "/"))
	if r.Method == http.MethodDelete {
		in.deleted[path] = r.Name
	}
	for p := range withParents(path) {
		in.changed[p] = r.Name
	}
}

// by returns the name of a request that may have changed the resource at a read-back's path, or "".
func (in interference) by(path string) string {
	path = strings.TrimSuffix(path, "/")
	for p := range withParents(path) {
		if name := in.deleted[p]; name != "" {
			return name
		}
	}
	return in.changed[path]
}

// withParents yields a path and each of its parents except the root.
func withParents(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for path != "" && yield(path) {
			path = path[:max(strings.LastIndexByte(path, '/'), 0)]
		}
	}
}

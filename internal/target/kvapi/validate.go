package kvapi

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/httpload"
	"brownout/internal/target/kind"
)

// mistakes collects the errors in a client's settings.
type mistakes []kind.SettingError

func (m *mistakes) add(field, hint, format string, a ...any) {
	*m = append(*m, kind.SettingError{Setting: field, Msg: fmt.Sprintf(format, a...), Hint: hint})
}

// Check validates the settings of a client. In each returned [kind.SettingError], Setting is a path below the
// scenario's client field, such as http.get.path.
func Check(api plan.ClientAPI) []kind.SettingError {
	var m mistakes
	if api.S3 != nil {
		m.checkS3(*api.S3)
	}
	if api.HTTP != nil {
		m.checkMapping(*api.HTTP)
	}
	return m
}

func (m *mistakes) checkS3(api plan.S3API) {
	if api.Bucket != "" && !regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`).MatchString(api.Bucket) {
		m.add("s3.bucket", "use 3 to 63 of a-z, 0-9, . and -", "%q is not a valid name of a bucket", api.Bucket)
	}
	if !regexp.MustCompile(`^[\w.-]*$`).MatchString(api.Region) {
		m.add("s3.region", "write region: "+defaultRegion, "%q is not a valid name of a region", api.Region)
	}
}

func (m *mistakes) checkMapping(api plan.KeyValueAPI) {
	if api.Create != nil && api.CAS == nil {
		m.add("http.create", "add cas, or remove create", "create is a part of cas, which is missing")
	}
	m.checkSyntax("http.", plan.APIRequest{Path: "/", Headers: api.Headers})
	declared := declaredRequests(api)
	complete := requestsWithDefaults(api)
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		prefix := "http." + string(name) + "."
		m.checkSyntax(prefix, *declared[name])
		m.checkStatuses(prefix, *declared[name])
		m.checkPlaceholders(name, complete[name])
		m.checkVersionFields(name, complete[name], complete[stepGet].VersionFields)
	}
}

// checkSyntax checks the method, path and headers of a request by the rules of an HTTP load, and the names of its
// placeholders.
func (m *mistakes) checkSyntax(prefix string, r plan.APIRequest) {
	bracedName := regexp.MustCompile(`\{[\w.]+\}`)
	withoutPlaceholders := func(field, text string) string {
		text = placeholderPattern().ReplaceAllString(text, "0")
		if unknown := bracedName.FindString(text); unknown != "" {
			m.add(prefix+field, "the placeholders are "+Placeholders, "unknown placeholder %s", unknown)
		}
		return bracedName.ReplaceAllString(text, "0")
	}
	withoutPlaceholders("body", r.Body)
	plain := plan.HTTPRequest{Method: "GET", Path: withoutPlaceholders("path", r.Path), Headers: map[string]string{}}
	if r.Method != "" {
		plain.Method = strings.ToUpper(r.Method)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		plain.Headers[name] = withoutPlaceholders("headers."+name, r.Headers[name])
	}
	if !strings.HasPrefix(r.Path, "/") {
		m.add(prefix+"path", `write path: "/kv/{key}"; method and target.port are separate fields`,
			"the path does not start with /")
		plain.Path = "/"
	}
	for _, e := range httpload.Check(plain) {
		m.add(prefix+e.Setting, e.Hint, "%s", e.Msg)
	}
}

// checkStatuses checks that each status is valid and has one meaning.
func (m *mistakes) checkStatuses(prefix string, r plan.APIRequest) {
	lists := map[string][]string{"status": r.Status, "absent": r.Absent, "conflict": r.Conflict, "rejected": r.Rejected}
	if r.Success != nil && r.Success.Status != nil {
		if r.Status != nil {
			m.add(prefix+"success", "remove one", "status and success both list statuses")
			return
		}
		lists["success"] = r.Success.Status
	}

	valid := regexp.MustCompile(`^[2-5](\d\d|xx)$`)
	listedIn := map[string]string{}
	for _, field := range slices.Sorted(maps.Keys(lists)) {
		for _, status := range lists[field] {
			switch other := listedIn[status]; {
			case !valid.MatchString(status):
				m.add(prefix+field, "write a code such as 404, or a class such as 2xx", "%q is not a status", status)
			case other != "" && other != field:
				m.add(prefix+field, "remove one; absent and success can also test a header, a field or the body",
					"%s is in both %s and %s", status, other, field)
			}
			listedIn[status] = field
		}
	}
}

// checkPlaceholders checks that a request has the placeholders that its step needs, and none that has no value there.
func (m *mistakes) checkPlaceholders(name stepName, r plan.APIRequest) {
	field := "http." + string(name)
	if name != stepSetup && !usesPlaceholder(r, "key") {
		m.add(field, `write path: "/kv/{key}"`, "%s does not contain {key}", name)
	}
	if name.writesValue() && !usesPlaceholder(r, "value") {
		m.add(field, `write body: '{"value": "{value}"}'`, "%s does not contain {value}", name)
	}
	if name == stepCAS && !usesPlaceholder(r, "version") && !usesPlaceholder(r, "expect") {
		m.add(field, `write headers: {If-Match: "{version}"}`, "cas contains neither {version} nor {expect}")
	}
	for _, p := range []struct {
		name     string
		hasValue bool
	}{
		{"key", name != stepSetup},
		{"value", name.writesValue()},
		{"expect", name == stepCAS},
		{"version", name == stepCAS || name == stepPut || name == stepDelete},
	} {
		if !p.hasValue && usesPlaceholder(r, p.name) {
			m.add(field, "remove it from this request", "{%s} has no value in %s", p.name, name)
		}
	}
}

// checkVersionFields checks that a request names the parts of a version if, and only if, get lists them.
func (m *mistakes) checkVersionFields(name stepName, r plan.APIRequest, fields []string) {
	valid := []string{"{version}", "{version.base64}"}
	hint := "write {version}, or list the fields in get, as in version: {field: [_seq_no, _primary_term]}"
	if fields != nil {
		valid = nil
		for _, field := range fields {
			valid = append(valid, "{version."+field+"}")
		}
		hint = "write " + strings.Join(valid, " and ")
	}

	text := fmt.Sprintln(r.Path, r.Body, r.Headers)
	for _, found := range placeholderPattern().FindAllString(text, -1) {
		if strings.HasPrefix(found, "{version") && !slices.Contains(valid, found) {
			m.add("http."+string(name), hint, "%s does not fit the version of get", found)
		}
	}
}

package scenarios

import (
	"cmp"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/program"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/yamldoc"
)

// clientSpec returns the spec of a program's client field. The field holds the name of a built-in client, the command
// of a client program, or the settings of the client for S3 or for a key-value API.
func clientSpec(p func() *plan.Program) *spec {
	sp := commandSpec("with `kind: exec` or `compose`, the client that sends the load. Name a built-in client ("+
		strings.Join(program.Protocols, ", ")+", s3), give the settings of `s3` or `http`, or give the command of "+
		"your own client program", "redis", func() *[]string { return &p().Client })
	sp.beforeDecode = func(*yamldoc.Node) {
		p().Client = nil
		p().API = nil
	}
	setCommand := sp.scalar.set
	sp.scalar.set = func(text string) error {
		// The name s3 is not reserved: a client program of that name takes precedence.
		if text == plan.S3Client {
			if _, err := exec.LookPath(text); err != nil {
				p().API = &plan.ClientAPI{S3: &plan.S3API{}}
			}
		}
		return setCommand(text)
	}
	var s3 plan.S3API
	var mapping plan.KeyValueAPI
	use := func(sp *spec, api plan.ClientAPI) *spec {
		sp.beforeDecode = func(*yamldoc.Node) {
			p().Client = []string{api.Name()}
			p().API = &api
		}
		return sp
	}
	sp.fields = []field{
		{plan.S3Client, false, use(s3Spec(&s3), plan.ClientAPI{S3: &s3})},
		{plan.HTTPClient, false, use(keyValueAPISpec(&mapping), plan.ClientAPI{HTTP: &mapping})},
	}
	sp.oneOf = sp.fieldNames()
	sp.oneOfNoun = "client"
	return sp
}

func s3Spec(api *plan.S3API) *spec {
	const login = "write target.auth: {user: ACCESS_KEY, password: SECRET_KEY}"
	return &spec{
		doc: "the built-in S3 client. It signs its requests with the access key in `target.auth.user` and the " +
			"secret key in `target.auth.password`",
		rejectedKeys: map[string]string{
			"access_key": login, "secret_key": login, "access_key_id": login, "secret_access_key": login,
			"endpoint": "the client connects to the nodes; set target.port, and target.tls for https",
		},
		fields: []field{
			{"bucket", false, textSpec("the bucket that holds the keys (default `brownout`). The client creates "+
				"it unless it exists", "brownout", &api.Bucket)},
			{"region", false, textSpec("the region for which requests are signed (default `us-east-1`)",
				"us-east-1", &api.Region)},
		},
	}
}

func keyValueAPISpec(api *plan.KeyValueAPI) *spec {
	get := apiRequestSpec("the request that reads a key", &api.Get, readReplyFields)
	put := apiRequestSpec("the request that writes a key. If it contains {version}, the client reads the key first",
		&api.Put, writeReplyFields)
	get.hintIfMissing = `write get: "/kv/{key}"`
	put.hintIfMissing = `write put: "/kv/{key}"`
	return &spec{
		doc: "the built-in client for a key-value API over HTTP. A request's path, headers and body may use " +
			kvapi.Placeholders,
		rejectedKeys: map[string]string{"append": "append needs a client program; this client has no request for it"},
		fields: []field{
			{"get", true, get},
			{"put", true, put},
			{"delete", false, apiRequestSpec("the request that removes a key", &api.Delete, writeReplyFields)},
			{"cas", false, apiRequestSpec("the request that writes a key only if it has the version {version} or "+
				"the value {expect}", &api.CAS, writeReplyFields)},
			{"create", false, apiRequestSpec("the request that writes a key only if it is absent. With it, a `cas` "+
				"may also expect an absent key", &api.Create, writeReplyFields)},
			{"setup", false, apiRequestSpec("a request that is sent before the load starts, for example to create "+
				"a database", &api.Setup, func(*plan.APIRequest) []field { return nil })},
			{"headers", false, stringMapSpec("the headers that are sent with every request",
				func() *map[string]string { return &api.Headers })},
		},
	}
}

// apiRequestSpec returns the spec of one request of a key-value API. replyFields returns the fields that describe the
// reply, other than its status.
func apiRequestSpec(doc string, dest **plan.APIRequest, replyFields func(*plan.APIRequest) []field) *spec {
	r := new(plan.APIRequest)
	path := textSpec("the path of the request's URL, including any query string", "/kv/{key}", &r.Path)
	return &spec{
		doc: doc + ". A text alone is the path", scalar: path.scalar,
		beforeDecode: func(*yamldoc.Node) { *dest = r },
		rejectedKeys: map[string]string{
			"url":  `write path: "/kv/{key}"; workload.endpoints and target.port select the server`,
			"json": `write the JSON as text: body: '{"value": "{value}"}'`,
			"ok":   "write status: [200, 201]",
		},
		fields: append([]field{
			{"method", false, textSpec("the HTTP method. The default is GET for `get` (POST if it has a body), "+
				"DELETE for `delete`, and otherwise PUT", "POST", &r.Method)},
			{"path", true, path},
			{"headers", false, stringMapSpec("the headers of this request",
				func() *map[string]string { return &r.Headers })},
			{"body", false, textSpec("the body of the request. For `put`, `cas` and `create`, the default is "+
				"{value}, unless the path or a header contains it", "text", &r.Body)},
			{"status", false, statusListSpec("the statuses that mean success", "200", &r.Status)},
		}, replyFields(r)...),
	}
}

func readReplyFields(r *plan.APIRequest) []field {
	versionField := stringListSpec("the JSON field that holds the version, or a list of fields, each of which a "+
		"write sends as {version.FIELD}", "_rev", func() *[]string { return &r.VersionFields })
	versionField.scalar = textSpec("", "_rev", &r.VersionField).scalar

	// A status alone, or a list of statuses, goes to the same field of the plan as it does for a write.
	absent := replyMatchSpec("what the reply looks like if the key does not exist. By default, it has the status 404 "+
		"and the form that it had before the load", &r.AbsentReply)
	statuses := statusListSpec("", "404", &r.Absent)
	absent.scalar = statuses.scalar
	absent.itemSpec = statuses.itemSpec
	useMatch := absent.beforeDecode
	absent.beforeDecode = func(n *yamldoc.Node) {
		if n.Kind == yamldoc.Mapping {
			useMatch(n)
		}
	}

	version := &spec{
		doc: "where the reply has the key's version. The default is the header ETag",
		fields: []field{
			{"header", false, textSpec("the header that holds the version", "ETag", &r.VersionHeader)},
			{"field", false, versionField},
		},
		oneOf: []string{"header", "field"}, oneOfNoun: "version",
	}
	encoding := &spec{doc: "the encoding of the value in the reply", scalar: &scalarSpec{
		example: "base64", enum: []string{"text", "base64"},
		set: func(v string) error { r.Base64 = v == "base64"; return nil },
	}}
	return []field{
		{"absent", false, absent},
		{"found", false, textSpec("a JSON field that is missing, false, 0 or an empty list if the key does not exist",
			"kvs", &r.Found)},
		{"field", false, textSpec("the JSON field that holds the value, which may contain {key}. By default, the "+
			"whole body is the value", "data.value", &r.Field)},
		{"encoding", false, encoding},
		{"version", false, version},
	}
}

func writeReplyFields(r *plan.APIRequest) []field {
	return []field{
		{"absent", false, statusListSpec("the statuses that mean that the key does not exist", "404", &r.Absent)},
		{"conflict", false, statusListSpec("the statuses that mean that the write's condition did not hold", "409",
			&r.Conflict)},
		{"rejected", false, statusListSpec("further statuses that mean that the write certainly had no effect", "429",
			&r.Rejected)},
		{"applied", false, textSpec("a JSON field that is true if the write took effect; `.` is the whole reply",
			"succeeded", &r.Applied)},
		{"success", false, replyMatchSpec("what the reply looks like if the write took effect. By default, it must "+
			"have the form that it had before the load", &r.Success)},
	}
}

func statusListSpec(doc, example string, dest *[]string) *spec {
	return stringOrListSpec(doc, example, func() *[]string { return dest })
}

// clientAPI returns the settings of the replicas' client if it is the one for S3 or for a key-value API, or else nil.
func (t *Target) clientAPI() *plan.ClientAPI {
	if all := t.replicaPrograms(); len(all) > 0 {
		return all[0].API
	}
	return nil
}

func (t *Target) isDeclaredLinearizable() bool {
	return slices.ContainsFunc(t.replicaPrograms(), program.IsLinearizable)
}

// withClientAPIDefaults spreads the clients of a key-value API over all nodes if the target has no leader.
func (s Scenario) withClientAPIDefaults() Scenario {
	hasLeader := slices.ContainsFunc(s.Target.replicaPrograms(), func(p *plan.Program) bool { return p.Leader.Asked() })
	if s.Target.clientAPI() != nil && !hasLeader && s.Workload.Source().Adjustable {
		s.Workload.Endpoints = cmp.Or(s.Workload.Endpoints, plan.RouteAny)
	}
	return s
}

// validateClientAPI checks that the client for S3 or for a key-value API can log in and can send the load.
func (s *Scenario) validateClientAPI() (out []problem) {
	api := s.Target.clientAPI()
	if api == nil {
		return nil
	}
	reject := func(path, hint, format string, a ...any) {
		msg := fmt.Sprintf(format, a...)
		out = append(out, problem{path: path, msg: msg, hint: hint, dependsOn: []string{"target"}})
	}
	if a := s.Target.Auth; api.S3 != nil && a != nil && a.User == "" {
		reject("target.auth", "write auth: {user: ACCESS_KEY, password: SECRET_KEY}", "s3 needs an access key")
	}
	w := s.Workload
	if s.ClusterOnly || !w.Source().Adjustable || cmp.Or(w.Kind, catalog.Default) != catalog.Default {
		return out
	}
	kv, _ := catalog.ByName(catalog.Default)
	for _, op := range kv.Ops {
		if !s.sendsOperation(op) || api.Supports(op) {
			continue
		}
		hint := "remove it from the mix"
		if op == "cas" || op == "delete" {
			hint += ", or describe its request in target.client.http." + op
		}
		reject("workload.mix."+op, hint, "the client %s does not support the operation %s", api.Name(), op)
	}
	return out
}

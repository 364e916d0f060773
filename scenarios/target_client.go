package scenarios

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/program"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// clientSpec returns the spec of a program's client field. The field holds the name of a built-in client, the command
// of a client program, or the settings of a built-in client.
func clientSpec(p func() *plan.Program) *spec.Spec {
	sp := commandSpec("with `kind: exec` or `compose`, the client that sends the load. Name a built-in client ("+
		strings.Join(program.Protocols, ", ")+", s3), give a client's settings, or give the command of "+
		"your own client program", "redis", func() *[]string { return &p().Client })
	sp.BeforeDecode = func(*yamldoc.Node) {
		p().Client = nil
		p().API = nil
		p().UnknownErrors = nil
	}
	setCommand := sp.Scalar.Set
	sp.Scalar.Set = func(text string) error {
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
	use := func(sp *spec.Spec, api plan.ClientAPI) *spec.Spec {
		sp.BeforeDecode = func(*yamldoc.Node) {
			p().Client = []string{api.Name()}
			p().API = &api
		}
		return sp
	}
	sp.Fields = []spec.Field{
		spec.Optional(plan.S3Client, use(s3Spec(&s3), plan.ClientAPI{S3: &s3})),
		spec.Optional(plan.HTTPClient, use(keyValueAPISpec(&mapping), plan.ClientAPI{HTTP: &mapping})),
	}
	for _, protocol := range plan.Protocols {
		if protocol.ErrorPattern != "" {
			sp.Fields = append(sp.Fields, spec.Optional(protocol.Name, protocolSpec(protocol.Name, p)))
		}
	}
	sp.OneOf = sp.FieldNames()
	sp.OneOfNoun = "client"
	return sp
}

// protocolSpec returns the spec of the settings of the built-in client with the given name.
func protocolSpec(name string, p func() *plan.Program) *spec.Spec {
	entry := &spec.Scalar{Example: "TRYAGAIN", Set: func(text string) error {
		if err := checkUnknownError(text); err != nil {
			return err
		}
		p().UnknownErrors = append(p().UnknownErrors, text)
		return nil
	}}
	unknown := &spec.Spec{
		Doc: "the error replies after which the outcome of a write is unknown, because your program may have " +
			"applied it. The client neither sends such a write again nor records it as failed. An entry matches " +
			"a reply that contains it in the same letter case, and `*` stands for any text",
		Scalar:   entry,
		MaxItems: 50,
		ItemSpec: func(int) *spec.Spec { return &spec.Spec{Doc: "a part of an error reply", Scalar: entry} },
	}

	return &spec.Spec{
		Doc:          "the settings of the built-in client for this protocol",
		BeforeDecode: func(*yamldoc.Node) { p().Client = []string{name} },
		RejectedKeys: map[string]string{
			"rejected": "the protocol decides which errors mean that a write had no effect; list exceptions in unknown",
		},
		Fields: []spec.Field{spec.Optional("unknown", unknown)},
	}
}

// checkUnknownError rejects an entry of the field unknown that is unlikely to match the replies that the user means.
func checkUnknownError(text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return &spec.HintedError{
			Msg:  "the error reply is empty",
			Hint: `write a part of the reply, such as its code, or "*" for every error`,
		}
	case strings.HasPrefix(text, "-"):
		return &spec.HintedError{
			Msg:  fmt.Sprintf("%q starts with -, which marks an error in Redis's protocol and is not part of its text", text),
			Hint: "remove the -",
		}
	case errorCodeListRegexp.MatchString(text):
		return &spec.HintedError{
			Msg:  fmt.Sprintf("%q is one text, not a list", text),
			Hint: "write [" + strings.Join(errorCodeRegexp.FindAllString(text, -1), ", ") + "]",
		}
	}
	return nil
}

var (
	errorCodeRegexp     = regexp.MustCompile(`[A-Z0-9]+`)
	errorCodeListRegexp = regexp.MustCompile(`^[A-Z0-9]+( *[,|] *[A-Z0-9]+)+$`)
)

func s3Spec(api *plan.S3API) *spec.Spec {
	const login = "write target.auth: {user: ACCESS_KEY, password: SECRET_KEY}"
	return &spec.Spec{
		Doc: "the built-in S3 client. It signs its requests with the access key in `target.auth.user` and the " +
			"secret key in `target.auth.password`",
		RejectedKeys: map[string]string{
			"access_key": login, "secret_key": login, "access_key_id": login, "secret_access_key": login,
			"endpoint": "the client connects to the nodes; set target.port, and target.tls for https",
		},
		Fields: []spec.Field{
			spec.Optional("bucket", spec.Text("the bucket that holds the keys (default `brownout`). The client "+
				"creates it unless it exists", "brownout", &api.Bucket)),
			spec.Optional("region", spec.Text("the region for which requests are signed (default `us-east-1`)",
				"us-east-1", &api.Region)),
		},
	}
}

func keyValueAPISpec(api *plan.KeyValueAPI) *spec.Spec {
	get := apiRequestSpec("the request that reads a key", &api.Get, readReplyFields)
	put := apiRequestSpec("the request that writes a key. If it contains {version}, the client reads the key first",
		&api.Put, writeReplyFields)
	get.HintIfMissing = `write get: "/kv/{key}"`
	put.HintIfMissing = `write put: "/kv/{key}"`
	return &spec.Spec{
		Doc: "the built-in client for a key-value API over HTTP. A request's path, headers and body may use " +
			kvapi.Placeholders,
		RejectedKeys: map[string]string{"append": "append needs a client program; this client has no request for it"},
		Fields: []spec.Field{
			spec.Required("get", get),
			spec.Required("put", put),
			spec.Optional("delete", apiRequestSpec("the request that removes a key", &api.Delete, writeReplyFields)),
			spec.Optional("cas", apiRequestSpec("the request that writes a key only if it has the version {version} "+
				"or the value {expect}", &api.CAS, writeReplyFields)),
			spec.Optional("create", apiRequestSpec("the request that writes a key only if it is absent. With it, a "+
				"`cas` may also expect an absent key", &api.Create, writeReplyFields)),
			spec.Optional("setup", apiRequestSpec("a request that is sent before the load starts, for example to "+
				"create a database", &api.Setup, func(*plan.APIRequest) []spec.Field { return nil })),
			spec.Optional("headers", spec.StringMap("the headers that are sent with every request",
				func() *map[string]string { return &api.Headers })),
		},
	}
}

// apiRequestSpec returns the spec of one request of a key-value API. replyFields returns the fields that describe the
// reply, other than its status.
func apiRequestSpec(doc string, dest **plan.APIRequest, replyFields func(*plan.APIRequest) []spec.Field) *spec.Spec {
	r := new(plan.APIRequest)
	path := spec.Text("the path of the request's URL, including any query string", "/kv/{key}", &r.Path)
	return &spec.Spec{
		Doc: doc + ". A text alone is the path", Scalar: path.Scalar,
		BeforeDecode: func(*yamldoc.Node) { *dest = r },
		RejectedKeys: map[string]string{
			"url":  `write path: "/kv/{key}"; workload.endpoints and target.port select the server`,
			"json": `write the JSON as text: body: '{"value": "{value}"}'`,
			"ok":   "write status: [200, 201]",
		},
		Fields: append([]spec.Field{
			spec.Optional("method", spec.Text("the HTTP method. The default is GET for `get` (POST if it has a body), "+
				"DELETE for `delete`, and otherwise PUT", "POST", &r.Method)),
			spec.Required("path", path),
			spec.Optional("headers", spec.StringMap("the headers of this request",
				func() *map[string]string { return &r.Headers })),
			spec.Optional("body", spec.Text("the body of the request. For `put`, `cas` and `create`, the default is "+
				"{value}, unless the path or a header contains it", "text", &r.Body)),
			spec.Optional("status", statusListSpec("the statuses that mean success", "200", &r.Status)),
		}, replyFields(r)...),
	}
}

func readReplyFields(r *plan.APIRequest) []spec.Field {
	versionField := spec.StringList("the JSON field that holds the version, or a list of fields, each of which a "+
		"write sends as {version.FIELD}", "_rev", func() *[]string { return &r.VersionFields })
	versionField.Scalar = spec.Text("", "_rev", &r.VersionField).Scalar

	// A status alone, or a list of statuses, goes to the same field of the plan as it does for a write.
	absent := replyMatchSpec("what the reply looks like if the key does not exist. By default, it has the status 404 "+
		"and the form that it had before the load", &r.AbsentReply)
	statuses := statusListSpec("", "404", &r.Absent)
	absent.Scalar = statuses.Scalar
	absent.ItemSpec = statuses.ItemSpec
	useMatch := absent.BeforeDecode
	absent.BeforeDecode = func(n *yamldoc.Node) {
		if n.Kind == yamldoc.Mapping {
			useMatch(n)
		}
	}

	version := &spec.Spec{
		Doc: "where the reply has the key's version. The default is the header ETag",
		Fields: []spec.Field{
			spec.Optional("header", spec.Text("the header that holds the version", "ETag", &r.VersionHeader)),
			spec.Optional("field", versionField),
		},
		OneOf: []string{"header", "field"}, OneOfNoun: "version",
	}
	encoding := &spec.Spec{Doc: "the encoding of the value in the reply", Scalar: &spec.Scalar{
		Example: "base64", Enum: []string{"text", "base64"},
		Set: func(v string) error { r.Base64 = v == "base64"; return nil },
	}}
	return []spec.Field{
		spec.Optional("absent", absent),
		spec.Optional("rejected", replyMatchSpec("what the reply looks like if a node refuses the read, although its "+
			"status is 2xx", &r.RejectedReply)),
		spec.Optional("found",
			spec.Text("a JSON field that is missing, false, 0 or an empty list if the key does not exist",
				"kvs", &r.Found)),
		spec.Optional("field", spec.Text("the JSON field that holds the value, which may contain {key}. By default, "+
			"the whole body is the value", "data.value", &r.Field)),
		spec.Optional("encoding", encoding),
		spec.Optional("version", version),
	}
}

func writeReplyFields(r *plan.APIRequest) []spec.Field {
	return []spec.Field{
		spec.Optional("absent", statusListSpec("the statuses that mean that the key does not exist", "404", &r.Absent)),
		spec.Optional("conflict",
			statusListSpec("the statuses that mean that the write's condition did not hold", "409",
				&r.Conflict)),
		spec.Optional("rejected",
			statusListSpec("further statuses that mean that the write certainly had no effect", "429",
				&r.Rejected)),
		spec.Optional("applied", spec.Text("a JSON field that is true if the write took effect; `.` is the whole reply",
			"succeeded", &r.Applied)),
		spec.Optional("success", replyMatchSpec("what the reply looks like if the write took effect. By default, it "+
			"must have the form that it had before the load", &r.Success)),
	}
}

func statusListSpec(doc, example string, dest *[]string) *spec.Spec {
	return spec.StringOrList(doc, example, func() *[]string { return dest })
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

// describedMix returns a mix with each operation that the scenario describes, so that none goes untested. It returns
// nil if that is only get and put.
func describedMix(api *plan.ClientAPI) []plan.Share {
	const readPercent, otherPercent = 50, 10

	var others []plan.Share
	for _, op := range []string{"cas", "delete"} {
		if api != nil && api.HTTP != nil && api.Supports(op) {
			others = append(others, plan.Share{Kind: op, P: otherPercent / 100.0})
		}
	}
	if others == nil {
		return nil
	}

	putPercent := 100 - readPercent - otherPercent*len(others)
	mix := []plan.Share{{Kind: "get", P: readPercent / 100.0}, {Kind: "put", P: float64(putPercent) / 100}}
	return append(mix, others...)
}

// withClientAPIDefaults spreads the clients of a key-value API over all nodes if the target has no leader. It also
// gives a load without a mix the operations that the API describes.
func (s Scenario) withClientAPIDefaults() Scenario {
	w := &s.Workload
	if len(w.Mix) == 0 && w.Source().Keyed && cmp.Or(w.Kind, catalog.Default) == catalog.Default {
		w.Mix = describedMix(s.Target.clientAPI())
	}

	hasLeader := slices.ContainsFunc(s.Target.replicaPrograms(), func(p *plan.Program) bool {
		return p.Leader.Asked() || p.FindsLeaderByWrites()
	})
	if s.Target.clientAPI() != nil && !hasLeader && s.Workload.Source().Adjustable {
		s.Workload.Endpoints = cmp.Or(s.Workload.Endpoints, plan.RouteAny)
	}
	return s
}

// validateClientAPI checks that the client for S3 or for a key-value API can log in and can send the load.
func (s *Scenario) validateClientAPI() (out []spec.Problem) {
	api := s.Target.clientAPI()
	if api == nil {
		return nil
	}
	reject := func(path, hint, format string, a ...any) {
		msg := fmt.Sprintf(format, a...)
		out = append(out, spec.Problem{Path: path, Msg: msg, Hint: hint, DependsOn: []string{"target"}})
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

// A ReplyMatch describes what an HTTP response looks like, by its status, a header, a JSON field or its body.
type ReplyMatch = plan.ReplyMatch

var statusRegexp = regexp.MustCompile(`^[2-5](\d\d|xx)$`)

// replyMatchSpec returns the spec that decodes the description of a response. A status alone, or a list of statuses,
// is short for the field status.
func replyMatchSpec(doc string, dest **ReplyMatch) *spec.Spec {
	m := new(ReplyMatch)
	oneStatus := &spec.Scalar{Example: "200", Normalize: strings.ToLower, Set: func(text string) error {
		if !statusRegexp.MatchString(text) {
			return &spec.HintedError{
				Msg:  fmt.Sprintf("%q is not a status", text),
				Hint: "write a code such as 404, or a class such as 2xx",
			}
		}
		m.Status = append(m.Status, text)
		return nil
	}}
	status := &spec.Spec{
		Doc:    "the statuses that the response may have (default 2xx and 3xx)",
		Scalar: oneStatus, MaxItems: 50,
		ItemSpec: func(int) *spec.Spec {
			return &spec.Spec{Doc: "a status code, or a class such as 2xx", Scalar: oneStatus}
		},
	}

	const testBody = `write value: "*TEXT*", or empty: true`
	return &spec.Spec{
		Doc: doc, Scalar: oneStatus, MaxItems: status.MaxItems, ItemSpec: status.ItemSpec,
		BeforeDecode: func(*yamldoc.Node) { *dest = m },
		AfterDecode:  func() (string, error) { return checkReplyMatch(*m) },
		RejectedKeys: map[string]string{"body": testBody, "contains": testBody, "match": testBody},
		Fields: []spec.Field{
			spec.Optional("status", status),
			spec.Optional("header", spec.Text("the header to test. Without `value` or `empty`, it must be present",
				"Location", &m.Header)),
			spec.Optional("field", spec.Text("the JSON field to test. Without `value` or `empty`, it must not be empty",
				"data.saved", &m.Field)),
			spec.Optional("value", spec.Text("the expected text of the header, the field or else the whole body, in "+
				"which `*` stands for any text", "ok", &m.Value)),
			spec.Optional("empty", spec.Bool("if true, the header, the field or else the whole body must be missing "+
				"or empty. A field may also be null, false or 0", func(isSet bool) { m.Empty = isSet })),
		},
	}
}

// checkReplyMatch returns an error, and the name of its field, if the conditions contradict each other or are missing.
func checkReplyMatch(m ReplyMatch) (string, error) {
	switch {
	case m.Header != "" && m.Field != "":
		return "field", &spec.HintedError{Msg: "header and field exclude each other", Hint: "remove one of them"}
	case m.Value != "" && m.Empty:
		return "empty", &spec.HintedError{Msg: "value and empty exclude each other", Hint: "remove one of them"}
	case strings.HasPrefix(m.Field, "$.") || strings.ContainsAny(m.Field, "[]"):
		return "field", &spec.HintedError{
			Msg:  fmt.Sprintf("%q is not the path of a JSON field", m.Field),
			Hint: "join names and array indexes with dots, as in items.0.id",
		}
	case m.Status == nil && m.Header+m.Field+m.Value == "" && !m.Empty:
		return "status",
			&spec.HintedError{Msg: "there is no condition", Hint: "add status, header, field, value or empty: true"}
	}
	return "", nil
}

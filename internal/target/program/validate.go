package program

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/kind"
	"brownout/internal/target/kvapi"
)

// clientHints maps common mistakes in a scenario's client field to a hint with the built-in client's name. Some of
// these names, such as psql, are also command-line tools, which would otherwise be started as a client program.
var clientHints = map[string]string{
	"postgresql": "write client: postgres",
	"psql":       "write client: postgres",
	"mariadb":    "write client: mysql",
	"galera":     "write client: mysql",
	"rabbitmq":   "write client: amqp",
	"valkey":     "write client: redis",
	"nats":       "use target.kind: nats, or name a client program",
}

// Check validates the program of nodes[self]. In each returned [kind.SettingError], Setting names a field of the
// scenario's target section.
func Check(p *plan.Program, self int, nodes []NodeInfo) (out []kind.SettingError) {
	addError := func(field, hint, format string, a ...any) {
		out = append(out, kind.SettingError{Setting: field, Msg: fmt.Sprintf(format, a...), Hint: hint})
	}
	checkPlaceholders := func(field string, texts ...string) {
		for _, text := range texts {
			if _, err := Expand(text, self, nodes); err != nil {
				addError(field, "", "%v", err)
			}
		}
	}
	if len(p.Command) == 0 {
		addError("command", "write command: ./mystore --listen {ip}:7000 --data {data}", "target exec has no command")
	}
	if hint := clientHints[strings.Join(p.Client, " ")]; hint != "" {
		addError("client", hint, "%s is not a built-in client (%s)", p.Client[0], strings.Join(Protocols, ", "))
	}
	out = append(out, CheckClientAPI(p)...)
	checkPlaceholders("command", p.Command...)
	checkPlaceholders("init", p.Init...)
	checkPlaceholders("workdir", p.WorkDir)
	if dir, err := Expand(p.WorkDir, self, nodes); err == nil && dir != "" && !path.IsAbs(dir) {
		addError("workdir", `write workdir: "{data}"`, "%q is not an absolute path in the node", p.WorkDir)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		checkPlaceholders("env."+name, p.Env[name])
	}
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		if strings.HasPrefix(strings.TrimPrefix(name, "/"), "data/") {
			addError("files."+name, "put it under run/, as in run/store.conf",
				"/data is reserved for the program's own data, where disk faults apply")
		}
		checkPlaceholders("files."+name, p.Files[name])
	}
	if p.Port == 0 && !nodes[self].Auxiliary {
		addError("port", "write port: 7000", "target exec has no client port")
	}
	out = append(out, checkPosition(p.Position)...)
	probes := map[string]plan.Question{readyProbe: p.Ready, leaderProbe: p.Leader, positionProbe: p.Position.Question}
	for field, q := range probes {
		if q.HTTP != "" {
			if _, _, err := parsePortPath(q.HTTP); err != nil {
				addError(field+".http", "write http: :8080/status", "%v", err)
			}
		}
		var forms []string
		for name, set := range map[string]bool{
			"http": q.HTTP != "", "command": q.Command != nil, "tcp": q.TCP != 0, "log": q.Log != "",
		} {
			if set {
				forms = append(forms, name)
			}
		}
		slices.SortFunc(forms, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
		if len(forms) > 1 {
			addError(field, "remove one of them", "%s has both %s and %s", field, forms[0], forms[1])
		}
		if q.Match != "" && q.HTTP == "" && q.Command == nil {
			addError(field+".match", "add http or command", "%s has no response to match", field)
		}
		if q.Timeout+q.Interval != 0 && q.Command == nil {
			addError(field, "remove them", "timeout and interval apply only to a command")
		}
		if q.Term != "" && q.HTTP == "" && q.Command == nil && q.Log == "" {
			addError(field+".term", "add http, command or log", "%s has no response or line with a term", field)
		}
		expressions := map[string]string{"log": q.Log, "match": q.Match}
		if isTermExpression(q.Term) {
			expressions["term"] = q.Term
		}
		for name, expr := range expressions {
			if _, err := regexp.Compile(expr); err != nil {
				addError(field+"."+name, "", "%v", err)
			}
		}
		checkPlaceholders(field+".command", q.Command...)
	}
	for _, w := range selector.Parse(p.Leader.Node).Words {
		name := w.Text
		switch named := nodesInScope(name, nodes); {
		case p.Leader.Node == "":
		case len(named) == 0:
			first := append(nodesInScope(selector.All, nodes), nodes[0])[0]
			hint := "name a node, as in leader: " + first.Name + ", or query the nodes: leader: {command: ...}"
			addError("leader", hint, "%q is neither a node nor a group", name)
		case named[0].Auxiliary:
			addError("leader", "to send clients there, write workload.endpoints: "+name, "%s is not a replica", name)
		}
	}
	slices.SortStableFunc(out, func(a, b kind.SettingError) int { return strings.Compare(a.Setting, b.Setting) })
	return out
}

// CheckClientAPI validates the settings of p's client, if it is the one for S3 or for a key-value API.
func CheckClientAPI(p *plan.Program) []kind.SettingError {
	if p.API == nil {
		return nil
	}
	out := kvapi.Check(*p.API)
	for i := range out {
		out[i].Setting = "client." + out[i].Setting
	}
	return out
}

// parsePortPath splits a text such as ":8080/status" into its port and path.
func parsePortPath(text string) (port int, path string, err error) {
	rest, ok := strings.CutPrefix(text, ":")
	digits, path, _ := strings.Cut(rest, "/")
	port, err = strconv.Atoi(digits)
	if !ok || err != nil || port < 1 || port > 65535 {
		return 0, "", fmt.Errorf("%q is not of the form :PORT/PATH", text)
	}
	return port, "/" + path, nil
}

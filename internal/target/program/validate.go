package program

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// example is where placeholders are tried before there is a cluster.
var example = []Place{{"n1", 1, netip.AddrFrom4([4]byte{10, 77, 0, 1})}, {"n2", 2, netip.AddrFrom4([4]byte{10, 77, 0, 2})}}

// Check validates a program's description. Each Mistake's Setting is a field of target.
func Check(p *plan.Program) (out []kind.Mistake) {
	bad := func(field, hint, format string, a ...any) {
		out = append(out, kind.Mistake{Setting: field, Msg: fmt.Sprintf(format, a...), Hint: hint})
	}
	words := func(field, text string) {
		if _, err := Expand(text, 0, example); err != nil {
			bad(field, "", "%v", err)
		}
	}
	if len(p.Command) == 0 {
		bad("command", "write command: ./mystore --listen {ip}:7000 --data {data}", "target exec has no command")
	}
	for _, a := range p.Command {
		words("command", a)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		words("env."+name, p.Env[name])
	}
	for _, name := range slices.Sorted(maps.Keys(p.Files)) {
		if strings.HasPrefix(strings.TrimPrefix(name, "/"), "data/") {
			bad("files."+name, "put it under run/, as in run/store.conf",
				"/data is reserved for the program's own data, where disk faults apply")
		}
		words("files."+name, p.Files[name])
	}
	if p.Port == 0 {
		bad("port", "write port: 7000", "target exec has no client port")
	}
	if len(p.Client) == 0 {
		bad("client", "write client: redis, or the command of a client program", "target exec has no client protocol")
	}
	for field, q := range map[string]plan.Question{"ready": p.Ready, "leader": p.Leader} {
		if q.HTTP != "" {
			if _, _, err := address(q.HTTP); err != nil {
				bad(field+".http", "write http: :8080/status", "%v", err)
			}
		}
		if q.HTTP != "" && q.Command != nil {
			bad(field, "remove one of them", "%s has both http and command", field)
		}
		for _, a := range q.Command {
			words(field+".command", a)
		}
	}
	slices.SortFunc(out, func(a, b kind.Mistake) int { return strings.Compare(a.Setting, b.Setting) })
	return out
}

// address takes :8080/status apart.
func address(text string) (port int, path string, err error) {
	rest, ok := strings.CutPrefix(text, ":")
	digits, path, _ := strings.Cut(rest, "/")
	port, err = strconv.Atoi(digits)
	if !ok || err != nil || port < 1 || port > 65535 {
		return 0, "", fmt.Errorf("%q is not of the form :PORT/PATH", text)
	}
	return port, "/" + path, nil
}

package program

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"brownout/cluster"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/selector"
)

// A NodeInfo holds the values that placeholders expand to for one node.
type NodeInfo struct {
	Name   string
	Number int // the node's number, starting at 1
	IP     netip.Addr
	Group  string
	Set    string // the name of the node's replica set
	Port   int    // the client port; 0 if the node has none
	// Auxiliary is true for a node that is not a replica of the store, such as a proxy.
	Auxiliary bool
	// NonMember is true for a replica that is not currently a member. Placeholders refer to such a node only by its own
	// name.
	NonMember bool
	// Aliases lists the other host names and addresses by which the node is known.
	Aliases []string
}

// The names of the placeholders. A scalar placeholder expands to one value of a node. A list placeholder takes a
// format, and applies it to several nodes.
var (
	scalarPlaceholders = []string{"name", "number", "index", "ip", "port", "addr", "group", "data"}
	listPlaceholders   = []string{"peers", "others", "lines"}
)

// placeholderPattern matches a placeholder such as {name}, {primary.ip} or {peers <ip>:7000}. It also matches a leading
// $, which marks a shell variable, and doubled braces, which escape a placeholder. It prefers a [listWithBraces].
var placeholderPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(listWithBraces + `|\$?\{?\{(?:[a-z][a-z0-9_-]*\.)?[a-z_]+( [^{}]*)?\}\}?`)
})

// Expand replaces the placeholders in text for nodes[self], or for a command that runs outside the nodes if self is -1.
//
//	{name}, {number}, {index}, {ip}       for example n2, 2, 1, 10.77.0.2
//	{peers <name>=http://<ip>:2380}       the node's replica set (an auxiliary node's group), separated by commas
//	{others <ip>:7000}                    like peers, but without this node
//	{lines server.<number>=<ip>:2888}     like peers, but one node per line
//	{peers <ip>:7000 sep=;}               a list with another separator
//	{primary.ip}, {standby.peers <ip>}    values of a group, a node or "all" replicas; a scalar is the first node's
//
// {{name}} yields the literal text {name}. Anything that is not a placeholder is left unchanged, because files may hold
// JSON or scripts.
func Expand(text string, self int, nodes []NodeInfo) (string, error) {
	var failed error
	out := placeholderPattern().ReplaceAllStringFunc(text, func(m string) string {
		if m[0] == '$' {
			return m
		}
		if leadingListWithBraces(m) != "" {
			word, format, _ := strings.Cut(m[1:len(m)-1], " ")
			format, formatErr := Expand(format, self, nodes)
			list, err := placeholderValue(word, format, self, nodes)
			failed = cmp.Or(formatErr, err, failed)
			return list
		}
		if strings.HasPrefix(m, "{{") && strings.HasSuffix(m, "}}") {
			if word, _, _ := strings.Cut(m[2:len(m)-2], " "); isForeignSyntax(word, nodes) {
				return m
			}
			return m[1 : len(m)-1]
		}
		begin, end := "", ""
		if strings.HasPrefix(m, "{{") {
			begin = "{"
			m = m[1:]
		}
		if strings.HasSuffix(m, "}}") {
			end = "}"
			m = m[:len(m)-1]
		}
		word, format, _ := strings.Cut(m[1:len(m)-1], " ")
		v, err := placeholderValue(word, format, self, nodes)
		if err != nil {
			failed = err
		}
		return begin + v + end
	})
	return out, failed
}

// nodesInScope returns the nodes that a placeholder's prefix names. The prefix is a node, a group, a replica set or
// "all".
func nodesInScope(name string, nodes []NodeInfo) []NodeInfo {
	isGroup := slices.ContainsFunc(nodes, func(n NodeInfo) bool { return n.Group == name })
	return slices.DeleteFunc(slices.Clone(nodes), func(n NodeInfo) bool {
		if !isGroup && name != "" && n.Set == name {
			return n.NonMember
		}
		return n.Name != name && (n.NonMember || (n.Group != name && (name != selector.All || n.Auxiliary)))
	})
}

// isForeignSyntax reports whether a dotted word in braces, such as {log.dir}, belongs to the syntax of another program
// and is not a placeholder.
func isForeignSyntax(word string, nodes []NodeInfo) bool {
	prefix, word, dotted := strings.Cut(word, ".")
	switch {
	case !dotted:
		return false
	case !slices.Contains(scalarPlaceholders, word) && !slices.Contains(listPlaceholders, word):
		return !hasCustomGroups(nodes) || len(nodesInScope(prefix, nodes)) == 0
	}
	return !hasCustomGroups(nodes) && len(nodesInScope(prefix, nodes)) == 0
}

func hasCustomGroups(nodes []NodeInfo) bool {
	return slices.ContainsFunc(nodes, func(n NodeInfo) bool { return n.Group != "" && n.Group != plan.StoreGroup })
}

// placeholderValue returns the text that one placeholder expands to.
func placeholderValue(whole, format string, self int, nodes []NodeInfo) (string, error) {
	literal := "{" + strings.TrimSpace(whole+" "+format) + "}"
	prefix, word, dotted := strings.Cut(whole, ".")
	if !dotted {
		prefix = selector.All
		word = whole
		if self >= 0 && nodes[self].Auxiliary {
			prefix = nodes[self].Group
		}
	}
	candidates := nodesInScope(prefix, nodes)
	if !dotted && self >= 0 {
		candidates = slices.DeleteFunc(candidates, func(n NodeInfo) bool { return n.Set != nodes[self].Set })
	}
	isList := slices.Contains(listPlaceholders, word)
	unknown := func(name string, known []string) error {
		hint := cmp.Or(nearest.Hint(name, known), "want one of "+strings.Join(known, ", "))
		return fmt.Errorf("unknown placeholder %s: %s; write {%[1]s} for the literal text", literal, hint)
	}
	switch {
	case isForeignSyntax(whole, nodes), format != "" && !isList:
		return literal, nil
	case len(candidates) == 0:
		var groups []string
		for _, n := range nodes {
			groups = append(groups, n.Group)
		}
		return "", unknown(prefix, slices.Compact(groups))
	case isList && format == "":
		return "", fmt.Errorf("{%s} needs a format for each node, as in {%[1]s <ip>:7000}", whole)
	case isList:
		if word == "others" && self >= 0 {
			candidates = slices.DeleteFunc(candidates, func(n NodeInfo) bool { return n.Name == nodes[self].Name })
		}
		return formatNodes(word, format, candidates)
	case !slices.Contains(scalarPlaceholders, word):
		return "", unknown(word, slices.Concat(scalarPlaceholders, listPlaceholders))
	case dotted:
		return scalarValue(word, candidates[0]), nil
	case self < 0:
		return "", fmt.Errorf("%s has no value outside a node; name one, as in {%s.%s}", literal,
			candidates[0].Name, word)
	}
	return scalarValue(word, nodes[self]), nil
}

// scalarValue returns the value of a scalar placeholder for the node n.
func scalarValue(word string, n NodeInfo) string {
	switch word {
	case "name":
		return n.Name
	case "number":
		return strconv.Itoa(n.Number)
	case "index":
		return strconv.Itoa(n.Number - 1)
	case "ip":
		return n.IP.String()
	case "port":
		return strconv.Itoa(n.Port)
	case "addr":
		return netip.AddrPortFrom(n.IP, uint16(n.Port)).String()
	case "group":
		return n.Group
	}
	return "/data"
}

// SplitCommand splits a command line at spaces, except inside quotes and placeholders. There is no other shell syntax.
func SplitCommand(text string) ([]string, error) {
	var out []string
	var word []rune
	begun := false
	open := rune(0) // open is the opening quote or brace that has not been closed yet, or 0 if there is none.
	listEnd := 0    // the end of the latest list that has braces in its format
	for i, r := range text {
		switch {
		case open == '{':
			word = append(word, r)
			if r == '}' && i+1 >= listEnd {
				open = 0
			}
		case open != 0 && r == open:
			open = 0
		case open != 0:
			word = append(word, r)
		case r == '"' || r == '\'':
			open = r
			begun = true
		case unicode.IsSpace(r):
			if begun {
				out = append(out, string(word))
				word = nil
			}
			begun = false
		default:
			if r == '{' {
				open = r
				listEnd = i + len(leadingListWithBraces(text[i:]))
			}
			word = append(word, r)
			begun = true
		}
	}
	if open != 0 {
		return nil, fmt.Errorf("unclosed %c in %q", open, text)
	}
	if begun {
		out = append(out, string(word))
	}
	return out, nil
}

// NodeInfos returns the placeholder values of all nodes in n's cluster.
func NodeInfos(n *cluster.Node) (all []NodeInfo) {
	for _, o := range n.All() {
		p := placeOf(o)
		p.Set = o.Set()
		p.NonMember = o != n && o.Serves() && !o.IsMember() && o.Membership() != cluster.Down
		if s, ok := o.Target().(cluster.Server); ok {
			p.Port = s.ClientPort()
		}
		if t, ok := o.Target().(cluster.Furnished); ok {
			f := t.Furniture()
			p.Aliases = append([]string{cmp.Or(f.Hostname, p.Name)}, f.Aliases...)
			if k := slices.Index(o.Members(p.Group), o); f.Container != nil && k < len(f.Container.Instances) {
				own := f.Container.Instances[k]
				p.Aliases = append(p.Aliases, cmp.Or(own.Name, p.Name))
				for _, a := range own.Addresses {
					p.Aliases = append(p.Aliases, a.Addr().String())
				}
			}
		}
		all = append(all, p)
	}
	return all
}

// PlannedNodeInfos returns the placeholder values of the nodes that t describes, before any node exists. The ports of
// built-in targets are 0.
func PlannedNodeInfos(t plan.Target) (all []NodeInfo) {
	var groups []cluster.Group
	ports := map[string]int{}
	instances := map[string][]plan.Instance{}
	for _, g := range t.NodeGroups() {
		count := min(g.Count, cluster.MaxNodes) // Limit the count, because t may be invalid.
		groups = append(groups, cluster.Group{Name: g.Name, Count: count, Serves: g.Serves, Hostname: g.Hostname})
		if p := t.Of(g).Program; p != nil {
			ports[g.Name] = p.Port
			if p.Container != nil {
				instances[g.Name] = p.Container.Instances
			}
		}
	}
	layout := t.Layout()
	for _, n := range cluster.NewNodes(".", groups) {
		p := placeOf(n)
		if at, ok := layout.Find(p.Name); ok {
			p.Set = at.Set
		}
		p.Port = ports[p.Group]
		if k := slices.Index(n.Members(p.Group), n); k < len(instances[p.Group]) {
			p.IP = cmp.Or(instances[p.Group][k].IP4(), p.IP)
		}
		all = append(all, p)
	}
	return all
}

func placeOf(n *cluster.Node) NodeInfo {
	return NodeInfo{Name: n.Name(), Number: n.Index() + 1, IP: n.IP4(), Group: n.GroupName(), Auxiliary: !n.Serves()}
}

// ExpandArgs replaces the placeholders in each argument. An argument with an invalid placeholder is left unchanged.
func ExpandArgs(argv []string, self int, nodes []NodeInfo) []string {
	out := argv[:0:0]
	for _, arg := range argv {
		text := expandOrKeep(arg, self, nodes)
		if text != arg && isArgumentList(arg) {
			out = append(out, strings.Fields(text)...)
		} else {
			out = append(out, text)
		}
	}
	return out
}

// expandOrKeep is like [Expand], but returns a text with an invalid placeholder unchanged.
func expandOrKeep(text string, self int, nodes []NodeInfo) string {
	if expanded, err := Expand(text, self, nodes); err == nil {
		return expanded
	}
	return text
}

// ExpandArgsForNode replaces the placeholders in each argument with the values of n.
func ExpandArgsForNode(argv []string, n *cluster.Node) []string {
	return ExpandArgs(argv, slices.Index(n.All(), n), NodeInfos(n))
}

// configuredIP returns the address of the node peer to use in n's configuration. If peer is another node, this is its
// original address, because n's configuration is not updated when a peer's address changes.
func configuredIP(peer, n *cluster.Node) netip.Addr {
	if peer == n {
		return n.IP4()
	}
	return peer.FirstIP4()
}

// configuredNodeInfos is like [NodeInfos], for the command, environment and files that n starts with. It uses the
// original addresses of the other nodes.
func configuredNodeInfos(n *cluster.Node) []NodeInfo {
	places := NodeInfos(n)
	for i, o := range n.All() {
		places[i].IP = configuredIP(o, n)
	}
	return places
}

// expandConfig is like [ExpandArgsForNode], for the command that n starts with.
func expandConfig(argv []string, n *cluster.Node) []string {
	return ExpandArgs(argv, slices.Index(n.All(), n), configuredNodeInfos(n))
}

// ExpandEnv returns the variables in env as NAME=VALUE, sorted by name, with their placeholders expanded for n.
func ExpandEnv(env map[string]string, n *cluster.Node) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		out = append(out, name+"="+expandText(env[name], n))
	}
	return out
}

func expandText(text string, n *cluster.Node) string {
	return expandOrKeep(text, slices.Index(n.All(), n), configuredNodeInfos(n))
}

// BindNodePlaceholders makes the placeholders {node.name}, {node.ip}, ... in an action's command refer to the node
// called name.
func BindNodePlaceholders(text, name string) string {
	for _, word := range scalarPlaceholders {
		text = strings.ReplaceAll(text, "{node."+word+"}", "{"+name+"."+word+"}")
	}
	return text
}

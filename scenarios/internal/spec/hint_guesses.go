package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/yamldoc"
)

// This file has the corrections that translate an entry from the format of another tool, such as Chaos Mesh,
// Toxiproxy, Jepsen or k6. Each only changes the entry's structure, and leaves names and units to further corrections.

// kindKeys are the keys under which other tools name the kind of a fault.
var kindKeys = []string{"type", "kind", "action", "fault", "nemesis", "toxic", "name", "f"}

// faultSynonyms maps other tools' names of faults to fault kinds, where [nearest.Matches] does not find the kind.
var faultSynonyms = map[string]string{
	"reset_peer": "net.reset", "timeout": "net.halfopen", "blackhole": "net.partition", "isolate": "net.partition",
	"split-brain": "net.partition", "hammer-time": "process.pause", "sigstop": "process.pause",
	"sigkill": "process.kill", "sigterm": "process.term", "time": "clock.skew", "clock": "clock.skew",
	"bitflip": "disk.damage", "dns": "dns.error",
}

// kindsNamedBy returns the kinds that words may name, either in pairs, such as network and delay, or alone.
func kindsNamedBy(words, kinds []string) []string {
	words = words[:min(len(words), 8)]
	for _, family := range words {
		for _, effect := range words {
			if found := nearest.SynonymMatches(family+"."+effect, kinds); found != nil {
				return found
			}
		}
	}
	for _, word := range words {
		if found := nearest.SynonymMatches(cmp.Or(faultSynonyms[word], word), kinds); found != nil {
			return found
		}
	}
	for _, word := range words {
		if first, second, ok := strings.Cut(strings.ReplaceAll(word, "_", "-"), "-"); ok {
			if found := nearest.SynonymMatches(second+"."+first, kinds); found != nil { // as in stress-cpu
				return found
			}
		}
		first, _, _ := strings.Cut(word, "-") // as in partition-random-halves
		if found := nearest.SynonymMatches(first, kinds); found != nil {
			return found
		}
		if strings.Contains(word, ".") && nearest.BestMatch(word, kinds) != "" {
			return []string{nearest.BestMatch(word, kinds)}
		}
	}
	return nil
}

// correctionsOfKind returns corrections for an entry n that lacks a key for its kind, such as
// {type: disk.delay, on: leader}. They add that key, and move the fields that do not belong to the entry below it.
// isStated reports whether the entry names the kind under one of [kindKeys], which rules out other corrections.
func (s *Spec) correctionsOfKind(n *yamldoc.Node, path string) (out []Correction, isStated bool) {
	if s.OneOf == nil || slices.ContainsFunc(s.OneOf, func(kind string) bool { return n.Entry(kind) != nil }) {
		return nil, false
	}
	var kindValues, keys []string
	var own, params, kindEntries []yamldoc.Entry
	// The field name is the entry's label, unless no other field can state the kind.
	nameStatesKind := !slices.ContainsFunc(n.Keys, func(e yamldoc.Entry) bool {
		key := strings.ToLower(e.Key)
		isKindWithFields := e.Value.Kind == yamldoc.Mapping && kindsNamedBy([]string{key}, s.OneOf) != nil
		return isKindWithFields || strings.Contains(key, ".") || (key != "name" && slices.Contains(kindKeys, key))
	})
	var classify func(entries []yamldoc.Entry)
	classify = func(entries []yamldoc.Entry) {
		for _, e := range entries {
			key := strings.ToLower(e.Key)
			isOwn := func(name string) bool { return s.FindField(name) != nil }
			switch {
			case key == "name" && nameStatesKind:
				kindValues = append(kindValues, strings.ToLower(e.Value.Text))
				kindEntries = append(kindEntries, e)
			case isOwn(key) || slices.ContainsFunc(FieldSynonyms[key], isOwn) || key == "until" || key == "end":
				own = append(own, e)
			case e.Value.Kind == yamldoc.Mapping:
				keys = append(keys, key)
				classify(e.Value.Keys)
			case slices.Contains(kindKeys, key):
				kindValues = append(kindValues, strings.TrimSuffix(strings.ToLower(e.Value.Text), "chaos"))
				kindEntries = append(kindEntries, e)
			default:
				keys = append(keys, key)
				params = append(params, e)
			}
		}
	}
	classify(n.Keys)

	words := kindValues
	isStated = kindsNamedBy(words, s.OneOf) != nil
	if !isStated {
		words = append(words, keys...)
	}
	kinds := kindsNamedBy(words, s.OneOf)

	for i, e := range kindEntries {
		isChaosMeshKind := strings.HasSuffix(e.Value.Text, "Chaos")
		switch {
		case isChaosMeshKind || helpsToNameKind(words, i, s.OneOf): // the new key replaces the entry
		case s.FindField(e.Key) != nil:
			own = append(own, e)
		default:
			params = append(params, e)
		}
	}

	for _, kind := range kinds {
		entry := MappingNode(append(slices.Clip(own), yamldoc.Entry{Key: kind, Value: MappingNode(params...)})...)
		out = append(out, Correction{
			Hint: "write " + kind + ": {...}", Name: "the key " + kind,
			AddAt: KeyLocation{Parent: path}, Value: entry,
		})
		if len(kinds) > 1 {
			out[len(out)-1].Caveat = "the kind could be " + strings.Join(kinds, " or ")
		}
	}
	return out, isStated
}

// helpsToNameKind reports whether words[i] names one of kinds by itself, or affects which kinds the words name.
func helpsToNameKind(words []string, i int, kinds []string) bool {
	others := slices.Delete(slices.Clone(words), i, i+1)
	isNeeded := !slices.Equal(kindsNamedBy(others, kinds), kindsNamedBy(words, kinds))
	return isNeeded || kindsNamedBy(words[i:i+1], kinds) != nil
}

// correctionsOfPhrase returns corrections for an entry that is a phrase such as "kill leader".
func (s *Spec) correctionsOfPhrase(n *yamldoc.Node, path string) (out []Correction) {
	word, rest, _ := strings.Cut(strings.ToLower(n.Text), " ")
	value := MappingNode()
	if rest != "" {
		value = ScalarNode(strings.TrimPrefix(rest, "the "))
	}
	for _, kind := range kindsNamedBy([]string{word}, s.OneOf) {
		out = append(out, Correction{
			Hint: "write " + kind + ": {...}", AddAt: KeyLocation{Parent: path},
			Value: MappingNode(yamldoc.Entry{Key: kind, Value: value}),
		})
	}
	return out
}

// correctionsOfEndTime returns the correction that replaces the end time e of the timeline entry n by its duration.
func correctionsOfEndTime(n *yamldoc.Node, e yamldoc.Entry, from KeyLocation) []Correction {
	at := n.Entry("at")
	if at == nil || (e.Key != "until" && e.Key != "end") {
		return nil
	}
	start, startErr := quantity.ParseDuration(at.Value.Text)
	end, endErr := quantity.ParseDuration(e.Value.Text)
	if startErr != nil || endErr != nil {
		return nil
	}
	length := quantity.Duration(end - start)
	return []Correction{{
		Hint: "write for: " + length + " instead", RemoveAt: from,
		AddAt: KeyLocation{from.Parent, "for"}, Value: ScalarNode(length),
	}}
}

// correctionsOfThresholds returns the correction that turns a mapping of metrics to limits, such as the thresholds of
// k6, into expectations. n is the value of expect, or an item of it.
func correctionsOfThresholds(n *yamldoc.Node, path string) []Correction {
	var texts []string
	for _, e := range n.Keys {
		for _, limit := range append([]*yamldoc.Node{e.Value}, e.Value.Items...) {
			if limit.Kind == yamldoc.Mapping {
				return nil // Its fields, such as abortOnFail, have no equivalent.
			}
			if limit.Kind == yamldoc.Scalar {
				texts = append(texts, e.Key+": "+limit.Text)
			}
		}
	}
	if texts == nil || !strings.HasPrefix(path, "expect") {
		return nil
	}
	return []Correction{ReplaceExpectation(path, texts)}
}

// ReplaceExpectation returns the correction that replaces the expectation at path, or the whole list, by texts.
func ReplaceExpectation(path string, texts []string) Correction {
	return Correction{Edit: func(root *yamldoc.Node) bool {
		list, n := root.Find("expect"), root.Find(path)
		if n == nil {
			return false
		}
		added := texts
		if n == list {
			*list = yamldoc.Node{Kind: yamldoc.List}
		} else {
			*n = *ScalarNode(texts[0])
			added = texts[1:] // Appending keeps the paths of the other expectations.
		}
		for _, text := range added {
			list.Items = append(list.Items, ScalarNode(text))
		}
		return true
	}}
}

// serverGuesses lists servers that are no built-in targets but have a built-in client, with an example of their
// command.
var serverGuesses = map[string]struct{ client, command string }{
	"postgres":   {"postgres", "postgres -D {data}"},
	"postgresql": {"postgres", "postgres -D {data}"},
	"pg":         {"postgres", "postgres -D {data}"},
	"patroni":    {"postgres", "patroni patroni.yml"},
	"mysql":      {"mysql", "mysqld --datadir={data}"},
	"mariadb":    {"mysql", "mariadbd --datadir={data}"},
	"galera":     {"mysql", "mariadbd --datadir={data}"},
	"rabbitmq":   {"amqp", "rabbitmq-server"},
}

// CorrectionsOfServer returns the correction that describes the server called name as a target of kind exec.
func CorrectionsOfServer(name string) []Correction {
	server, ok := serverGuesses[name]
	if !ok {
		return nil
	}
	fields := [][2]string{
		{"client", server.client},
		{"port", strconv.Itoa(plan.ProtocolOf(server.client).Port)},
		{"command", server.command},
	}
	return []Correction{{
		note: fmt.Sprintf("%s runs as kind: exec with your own command; for complete scenarios, see "+
			"brownout init --example", name),
		Caveat: "a command or port that the correction adds is an example",
		Edit: func(root *yamldoc.Node) bool {
			target := root.Find("target")
			if ValueOfKey(target, "kind") == nil {
				return false
			}
			target.Entry("kind").Value = ScalarNode(program.Kind.Name)
			for _, f := range fields {
				if target.Entry(f[0]) == nil {
					target.Keys = append(target.Keys, yamldoc.Entry{Key: f[0], Value: ScalarNode(f[1])})
				}
			}
			return true
		},
	}}
}

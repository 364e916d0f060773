// Package selector parses and validates node selectors, such as "leader of shard 1", "n1,n2" or "minority | majority".
// Roles change over time, so cluster.Select resolves a selector to nodes only when a fault is injected.
package selector

import (
	"slices"
	"strconv"
	"strings"
)

// Selector terms other than the names of nodes and groups.
const (
	Leader       = "leader"
	Leaders      = "leaders"  // the leaders of all replica sets and shards
	Follower     = "follower" // a random follower
	OneFollower  = "one follower"
	Followers    = "followers"
	AllButLeader = "all but leader"
	Minority     = "minority"
	Majority     = "majority"
	All          = "all"
	Client       = "client"     // the load generator; valid only in network faults
	Cache        = "cache"      // the group that target.downstream adds
	EveryPair    = "every pair" // valid only in the fields from and to
	Others       = "others"     // all remaining nodes; valid only as the last side of a network partition
)

// A Kind describes how a term resolves to nodes. A group's name has the kind Unknown, because only a check against a
// cluster can recognize it.
type Kind int

// Kinds of terms.
const (
	Unknown Kind = iota
	Node         // selects a node by name, as "n3" does
	Role         // selects nodes by their role when the fault is injected, as "leader" does
	Random       // selects nodes at random, as "minority" does
	Fixed        // always selects the same nodes, as "all" and "client" do
)

var termKinds = map[string]Kind{
	Leader: Role, Leaders: Role, Follower: Role, OneFollower: Role, Followers: Role, AllButLeader: Role,
	Minority: Random, Majority: Random,
	All: Fixed, Client: Fixed, Cache: Fixed, EveryPair: Fixed, Others: Fixed,
}

// A Word is one comma-separated term of a selector. Values of this type can be compared with ==.
type Word struct {
	Text  string // the term with white space normalized, as in "leader of shard 1"
	Kind  Kind
	Name  string // the part of the term before "of", such as "leader" or "n3"
	Of    string // the part of the term after "of": "shard 1", "key k7", a replica set, a group, or ""
	Shard int    // the N of "of shard N"; 0 if the term has no "of", and -1 if "of" names something else
	Key   string // the K of "of key K", such as k7; otherwise empty
	// Nth is the N of "follower N", the Nth replica that does not lead. Name is then [Follower]. Nth is 0 for any
	// other term.
	Nth int
}

// A Selector is a list of terms; it selects the union of their nodes.
type Selector struct {
	Text  string // the selector as it was written
	Words []Word
}

// A Split lists the sides of a network partition.
type Split struct {
	Text   string // the split as it was written
	Groups []Selector
}

// Parse parses comma-separated terms. It never fails; [Selector.Check] validates the result.
func Parse(text string) Selector {
	s := Selector{Text: text}
	for _, w := range strings.Split(text, ",") {
		s.Words = append(s.Words, parseWord(w))
	}
	return s
}

// ParseSplit parses selectors that are separated by |.
func ParseSplit(text string) Split {
	s := Split{Text: text}
	for _, g := range strings.Split(text, "|") {
		s.Groups = append(s.Groups, Parse(g))
	}
	return s
}

func parseWord(text string) Word {
	w := Word{Text: strings.Join(strings.Fields(text), " ")}
	w.Name, w.Of, _ = strings.Cut(w.Text, " of ")
	if digits, ok := strings.CutPrefix(w.Name, Follower+" "); ok {
		if i, ok := NodeNumber("n" + digits); ok && i > 0 {
			w.Name = Follower
			w.Nth = i
		}
	}
	w.Kind = termKinds[w.Name]
	if _, ok := NodeNumber(w.Name); ok {
		w.Kind = Node
	}
	if w.Of == "" {
		return w
	}
	// Only a role, such as "leader", can be followed by "of shard" or "of key". A term that selects at random, such as
	// "minority", can be followed only by the name of a replica set or a group.
	if w.Kind != Role && (w.Kind != Random || !w.hasGroupScope()) {
		w.Kind = Unknown
	}
	w.Shard = -1
	if number, ok := strings.CutPrefix(w.Of, "shard "); ok {
		if i, err := strconv.Atoi(number); err == nil && i >= 0 {
			w.Shard = i
		}
	}
	if key, ok := strings.CutPrefix(w.Of, "key "); ok {
		w.Key = key
	}
	return w
}

// hasGroupScope reports whether the term names a replica set or a group after "of".
func (w Word) hasGroupScope() bool {
	return w.Of != "" && !strings.HasPrefix(w.Of, "shard ") && !strings.HasPrefix(w.Of, "key ")
}

// NodeNumber returns the number in a node name, such as 3 for n3. ok is false if name does not have that form.
func NodeNumber(name string) (i int, ok bool) {
	digits, ok := strings.CutPrefix(name, "n")
	if !ok || digits == "" || len(digits) > 4 || (digits[0] == '0' && digits != "0") {
		return 0, false
	}
	for _, c := range []byte(digits) {
		if c < '0' || c > '9' {
			return 0, false
		}
		i = 10*i + int(c-'0')
	}
	return i, true
}

// Has reports whether the selector has a term called name, ignoring any "of" qualifier.
func (s Selector) Has(name string) bool {
	return slices.ContainsFunc(s.Words, func(w Word) bool { return w.Name == name })
}

// Is reports whether word is the selector's only term.
func (s Selector) Is(word string) bool { return len(s.Words) == 1 && s.Words[0].Text == word }

// Without returns the selector without word and without empty terms, and reports whether it had word.
func (s Selector) Without(word string) (rest Selector, had bool) {
	var texts []string
	for _, w := range s.Words {
		switch w.Text {
		case word:
			had = true
		case "":
		default:
			rest.Words = append(rest.Words, w)
			texts = append(texts, w.Text)
		}
	}
	rest.Text = strings.Join(texts, ",")
	return rest, had
}

// Size returns the number of nodes in a side of a split that is written as a number, as in "2 | 3". ok is false for any
// other selector.
func (s Selector) Size() (nodes int, ok bool) {
	if len(s.Words) != 1 {
		return 0, false
	}
	return NodeNumber("n" + s.Words[0].Text)
}

// Words returns the terms of all sides of the partition.
func (s Split) Words() (out []Word) {
	for _, g := range s.Groups {
		out = append(out, g.Words...)
	}
	return out
}

// Sole returns the canonical term for a selector that always selects exactly one node in a cluster of the given size.
// For any other selector, it returns the zero Word.
func (s Selector) Sole(nodes int) Word {
	if len(s.Words) != 1 {
		return Word{}
	}
	w := s.Words[0]
	of := w.Of
	if of == "" {
		of = "shard 0"
	}
	switch {
	case w.Kind == Node || w.Text == Client || w.Text == Cache:
		return w
	case w.Kind == Role && w.Name == Leader:
		return parseWord(Leader + " of " + of)
	case w.Kind == Role && w.Name != Leaders && nodes == 2:
		return parseWord(Follower + " of " + of)
	case w.Kind == Role && w.Nth > 0:
		return w
	}
	return Word{}
}

// MaySelectSeveral reports whether s can select more than one node in some cluster.
func (s Selector) MaySelectSeveral() bool {
	selectsOne := func(w Word) bool {
		return w.Kind == Node || w.Nth > 0 || slices.Contains([]string{Leader, Follower, OneFollower}, w.Name)
	}
	return len(s.Words) != 1 || !selectsOne(s.Words[0])
}

// minSelected returns the minimum number of nodes that the terms select in a cluster of the given size.
func minSelected(words []Word, nodes int) int {
	named := map[string]bool{}
	byRole := map[string]bool{} // the leader and the numbered followers, which are all different nodes
	largest := 0
	hasLeader := false
	hasFollowers := false
	for _, w := range words {
		n := 1
		switch w.Name {
		case All:
			n = nodes
		case Leader:
			hasLeader = hasLeader || w.Of == ""
		case Followers, AllButLeader:
			n = nodes - 1
			hasFollowers = hasFollowers || w.Of == ""
		case Majority:
			n = nodes/2 + 1
		case Minority:
			n = (nodes - 1) / 2
		case Client, Cache, Others:
			n = 0
		}
		if w.hasGroupScope() {
			n = 1
		}
		if w.Kind == Node {
			named[w.Name] = true
		}
		if w.Of == "" && (w.Nth > 0 || w.Name == Leader) {
			byRole[w.Text] = true
		}
		largest = max(largest, n)
	}
	if hasLeader && hasFollowers {
		return nodes
	}
	return max(len(named), len(byRole), largest)
}

// Least returns the minimum number of nodes that s selects in a cluster of the given size.
func (s Selector) Least(nodes int) int { return minSelected(s.Words, nodes) }

// ReplaceKeysWithShards replaces each "of key K" in the text of a selector or a [Split] with "of shard N", where N is
// the key's shard. It keeps all other text.
func ReplaceKeysWithShards(text string, shardOf func(key string) int) string {
	groups := strings.Split(text, "|")
	for i, g := range groups {
		words := strings.Split(g, ",")
		for j, text := range words {
			if w := parseWord(text); w.Kind == Role && w.Key != "" {
				of := strings.Index(text, "of") // No role's name contains "of", so this finds the qualifier.
				end := strings.TrimRight(text, " \t\r\n")
				words[j] = text[:of] + "of shard " + strconv.Itoa(shardOf(w.Key)) + text[len(end):]
			}
		}
		groups[i] = strings.Join(words, ",")
	}
	return strings.Join(groups, "|")
}

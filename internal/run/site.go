package run

import (
	"slices"
	"strings"
)

// A Link is a directed pair of endpoints.
type Link struct{ From, To string }

// String returns the link as events and results store it, such as "n1>n2".
func (l Link) String() string { return l.From + ">" + l.To }

// Touches reports whether a node is an end of the link.
func (l Link) Touches(node string) bool { return l.From == node || l.To == node }

// A Site is where a fault is applied: nodes, or directed links between endpoints.
//
// Events and results store a site as one list of names, in a field Nodes that other modules can read. Only [ParseSite]
// takes those names apart.
type Site struct {
	Nodes []string
	Links []Link
}

// ParseSite is the inverse of [Site.Names].
func ParseSite(names []string) (s Site) {
	for _, name := range names {
		if from, to, isLink := strings.Cut(name, ">"); isLink {
			s.Links = append(s.Links, Link{from, to})
		} else {
			s.Nodes = append(s.Nodes, name)
		}
	}
	return s
}

// Site returns the nodes and links that the event is about.
func (e Event) Site() Site { return ParseSite(e.Nodes) }

// Site returns the nodes and links that the fault touched.
func (f Fault) Site() Site { return ParseSite(f.Nodes) }

// Names returns the site as events and results store it: nodes, or links as "n1>n2".
func (s Site) Names() []string {
	names := slices.Clone(s.Nodes)
	for _, l := range s.Links {
		names = append(names, l.String())
	}
	return names
}

// Touches reports whether a node is in the site, or is an end of one of its links.
func (s Site) Touches(node string) bool {
	return slices.Contains(s.Nodes, node) || slices.ContainsFunc(s.Links, func(l Link) bool { return l.Touches(node) })
}

// Endpoints returns the site's nodes, followed by the other ends of its links in order of first appearance.
func (s Site) Endpoints() []string {
	all := slices.Clone(s.Nodes)
	for _, l := range s.Links {
		for _, end := range []string{l.From, l.To} {
			if !slices.Contains(all, end) {
				all = append(all, end)
			}
		}
	}
	return all
}

// CommonEndpoints returns the endpoints that all of the site's nodes and links have in common.
func (s Site) CommonEndpoints() []string {
	return slices.DeleteFunc(s.Endpoints(), func(end string) bool {
		return slices.ContainsFunc(s.Nodes, func(node string) bool { return node != end }) ||
			slices.ContainsFunc(s.Links, func(l Link) bool { return !l.Touches(end) })
	})
}

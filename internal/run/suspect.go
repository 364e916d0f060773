package run

import (
	"slices"
	"strings"
)

// AllNodes returns the nodes that have the suspected cause.
func (s Suspect) AllNodes() []string {
	if s.Nodes != nil {
		return slices.Clone(s.Nodes)
	}
	return []string{s.Node}
}

// Describe names a suspect and its place, as in "disk on n1 (leader)". Every report uses these words.
func (s Suspect) Describe() string {
	if s.Shared {
		return s.Culprit + " on the host"
	}

	text := s.Culprit
	nodes, role := s.Node, s.Role
	if len(s.Nodes) > 1 {
		nodes, role = strings.Join(s.Nodes, ", "), "followers"
	}
	if nodes != "" {
		text += " on " + nodes
	}
	if role != "" && role != nodes {
		text += " (" + role + ")"
	}

	switch {
	case s.Peer == "":
	case s.Culprit != CulpritDownstream:
		text += ", link to " + s.Peer
	case s.Grew == FactorCount:
		text += ", calling " + s.Peer + " too often"
	default:
		text += ", calling " + s.Peer
	}

	switch {
	case s.Partition:
		text += ", partitioned"
	case s.WaitsFor() != "":
		text += ", waiting for " + s.WaitsFor()
	}

	if where := s.Where(); where != "" {
		text += ", in " + where
	}
	return text
}

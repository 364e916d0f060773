package scenarios

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"brownout/internal/nearest"
)

// Bounds of a scenario file. The YAML library needs time that grows with the
// square of the number of tokens.
const (
	maxBytes  = 1 << 20
	maxTokens = 20_000
	maxDepth  = 32
	maxCopied = 4000 // values that all aliases of a file expand to
)

// normalize returns the text of a file with \n line ends and without a byte
// order mark.
func normalize(src []byte) string {
	src = bytes.TrimPrefix(src, []byte("\ufeff"))
	return strings.ReplaceAll(strings.ReplaceAll(string(src), "\r\n", "\n"), "\r", "\n")
}

// A yamlError is a mistake in the YAML itself.
type yamlError struct {
	at        place
	msg, hint string
}

func (e *yamlError) Error() string { return fmt.Sprintf("%d:%d %s", e.at.line, e.at.col, e.msg) }

// parseYAML reads one document. Its errors are all [*yamlError].
func parseYAML(text string) (n *node, err error) {
	defer func() { // the library is not ours, and a file may be anything
		if r := recover(); r != nil {
			n, err = nil, &yamlError{at: place{1, 1}, msg: fmt.Sprintf("invalid YAML (%v)", r)}
		}
	}()
	if err := validateText(text); err != nil {
		return nil, err
	}
	masked, unmask := maskReferences(text)
	tokens := lexer.Tokenize(masked)
	if err := validateTokens(tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		return nil, syntaxError(err)
	}
	if len(file.Docs) > 1 && file.Docs[1].Body != nil {
		return nil, &yamlError{
			at:  placeOf(file.Docs[1].Body.GetToken()),
			msg: "a second document; a file holds one scenario",
		}
	}
	if len(file.Docs) == 0 || file.Docs[0].Body == nil || file.Docs[0].Body.Type() == ast.CommentType {
		return nil, &yamlError{at: place{1, 1}, msg: "the file is empty", hint: "a scenario starts with version: 1"}
	}
	c := &converter{unmask: unmask, anchors: map[string]*node{}}
	return c.convert(file.Docs[0].Body, 0)
}

// validateText refuses what is no text before anything else looks at it.
func validateText(text string) error {
	if len(text) > maxBytes {
		return &yamlError{
			at:  place{1, 1},
			msg: fmt.Sprintf("the file has %d bytes; the limit is %d", len(text), maxBytes),
		}
	}
	line, col := 1, 1
	indenting := true
	for i, r := range text {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(text[i:], "\ufffd"):
			return &yamlError{
				at:  place{line, col},
				msg: fmt.Sprintf("not a text file: byte 0x%02x is not UTF-8", text[i]),
			}
		case r < ' ' && r != '\n' && r != '\t' || r == 0x7f:
			return &yamlError{at: place{line, col}, msg: fmt.Sprintf("not a text file: control character 0x%02x", r)}
		case r == '\t' && indenting:
			return &yamlError{at: place{line, col}, msg: "a tab in the indentation", hint: "YAML indents with spaces"}
		}
		indenting = r == '\n' || indenting && unicode.IsSpace(r)
		if col++; r == '\n' {
			line, col = line+1, 1
		}
	}
	return nil
}

// validateTokens refuses what would take the parser too long or too deep.
func validateTokens(tokens token.Tokens) error {
	if len(tokens) > maxTokens {
		return &yamlError{
			at:  placeOf(tokens[maxTokens]),
			msg: fmt.Sprintf("the file is too large: more than %d YAML tokens", maxTokens),
		}
	}
	depth, dashes, line := 0, 0, 0
	for _, t := range tokens {
		if t.Position.Line != line {
			line, dashes = t.Position.Line, 0
		}
		switch t.Type {
		case token.MappingStartType, token.SequenceStartType:
			depth++
		case token.MappingEndType, token.SequenceEndType:
			depth--
		case token.SequenceEntryType, token.MappingKeyType, token.TagType, token.AnchorType:
			dashes++
		}
		if depth > maxDepth || dashes > maxDepth || t.Position.IndentLevel > maxDepth {
			return &yamlError{at: placeOf(t), msg: fmt.Sprintf("nested deeper than %d levels", maxDepth)}
		}
		switch t.Type {
		case token.TagType, token.DirectiveType:
			return &yamlError{at: placeOf(t), msg: "YAML tags and directives are not supported"}
		}
	}
	return nil
}

func placeOf(t *token.Token) place {
	if t == nil || t.Position == nil {
		return place{1, 1}
	}
	return place{max(1, t.Position.Line), max(1, t.Position.Column)}
}

func syntaxError(err error) error {
	var y yaml.Error
	if errors.As(err, &y) {
		hint := ""
		if strings.Contains(y.GetMessage(), "mapping value is not allowed") { // which the library tells of the line before, too
			hint = "check the indentation of this line and the next, and quote text that contains a colon"
		}
		return &yamlError{at: placeOf(y.GetToken()), msg: unmasker.Replace(y.GetMessage()), hint: hint}
	}
	return &yamlError{at: place{1, 1}, msg: err.Error()}
}

// A converter turns the library's tree into ours, with a copy of the anchored value for each alias.
type converter struct {
	unmask        func(string) string
	anchors       map[string]*node
	copied, bytes int // by all aliases so far
}

func (c *converter) convert(a ast.Node, depth int) (*node, error) {
	if depth > maxDepth {
		return nil, &yamlError{at: placeOf(a.GetToken()), msg: fmt.Sprintf("nested deeper than %d levels", maxDepth)}
	}
	n := &node{at: placeOf(a.GetToken())}
	switch a := a.(type) {
	case *ast.MappingNode:
		return n, c.fillMapping(n, a, depth)
	case *ast.AnchorNode:
		n, err := c.convert(a.Value, depth)
		if err == nil {
			c.anchors[a.Name.GetToken().Value], n.aliased = n, true
		}
		return n, err
	case *ast.AliasNode:
		return c.alias(a.Value.GetToken().Value, n.at, depth)
	case *ast.SequenceNode:
		n.kind, n.flow = list, a.IsFlowStyle
		if n.at = placeOf(a.Start); a.End != nil {
			n.end = placeOf(a.End)
		}
		for _, v := range a.Values {
			item, err := c.convert(v, depth+1)
			if err != nil {
				return nil, err
			}
			n.items = append(n.items, item)
		}
		return n, nil
	case *ast.NullNode:
		n.kind = null
		return n, nil
	case *ast.LiteralNode:
		n.at = placeOf(a.Start)
		n.text = c.unmask(a.Value.Value)
		return n, nil
	case ast.ScalarNode:
		t := a.GetToken()
		n.text, n.raw = t.Value, strings.TrimSpace(t.Origin)
		if strings.Contains(n.raw, "\n") {
			n.raw = ""
		}
		if s, ok := a.(*ast.StringNode); ok {
			n.text = s.Value
		}
		n.text, n.raw = c.unmask(n.text), c.unmask(n.raw)
		return n, nil
	}
	return nil, &yamlError{
		at:  n.at,
		msg: fmt.Sprintf("%s is not supported in scenarios", strings.ToLower(a.Type().String())),
	}
}

// alias returns a copy of an anchored value. The copy has the alias's position; what is inside it keeps the anchor's.
func (c *converter) alias(name string, at place, depth int) (*node, error) {
	anchored, ok := c.anchors[name]
	if !ok {
		hint := cmp.Or(nearest.Hint(name, slices.Sorted(maps.Keys(c.anchors))),
			"define &"+name+" earlier in this file, outside the value that uses it")
		return nil, &yamlError{at: at, msg: "unknown anchor " + strconv.Quote(name), hint: hint}
	}
	anchored.eachNode(func(n *node) {
		c.copied, c.bytes = c.copied+1, c.bytes+len(n.text)
		for _, e := range n.keys {
			c.bytes += len(e.key)
		}
	})
	if c.copied > maxCopied || c.bytes > maxBytes || depth+anchored.height() > maxDepth {
		msg := fmt.Sprintf("aliases expand to more than %d values, %d bytes or %d levels",
			maxCopied, maxBytes, maxDepth)
		return nil, &yamlError{at: at, msg: msg}
	}
	n := anchored.clone()
	n.at, n.raw, n.flow = at, "*"+name, false
	return n, nil
}

func (c *converter) fillMapping(n *node, a *ast.MappingNode, depth int) error {
	n.kind, n.flow = mapping, a.IsFlowStyle
	if a.IsFlowStyle && a.Start != nil {
		n.at = placeOf(a.Start)
	}
	if a.End != nil {
		n.end = placeOf(a.End)
	}
	var merged []*node
	for i, v := range a.Values {
		key, ok := v.Key.(ast.ScalarNode)
		if t := v.Key.Type(); !ok || t == ast.AnchorType || t == ast.AliasType {
			return &yamlError{at: placeOf(v.GetToken()), msg: "a key must be a plain word"}
		}
		value, err := c.convert(v.Value, depth+1)
		if err != nil {
			return err
		}
		name := key.GetToken()
		e := entry{key: c.unmask(name.Value), at: placeOf(name), colon: placeOf(v.Start), value: value}
		if i == 0 && !n.flow {
			n.at = e.at
		}
		switch {
		case v.Key.Type() != ast.MergeKeyType:
			n.keys = append(n.keys, e)
		case value.kind == list:
			merged, n.aliased = append(merged, value.items...), true
		default:
			merged, n.aliased = append(merged, value), true
		}
	}
	for _, m := range merged { // a mapping's own keys win, then those of the earlier merge
		if m.kind != mapping {
			return &yamlError{at: m.at, msg: "<< merges mappings, and this is " + m.kind.String()}
		}
		added := slices.DeleteFunc(slices.Clone(m.keys), func(e entry) bool { return n.entry(e.key) != nil })
		n.keys = append(n.keys, added...)
	}
	return nil
}

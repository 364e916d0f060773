// Package yamldoc parses YAML into a tree with source positions, and renders such a tree as YAML. It limits the size
// and depth of its input.
package yamldoc

import (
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

	"brownout/internal/escape/textfile"
	"brownout/internal/nearest"
)

// Limits of a scenario file. The number of tokens is limited because the YAML library's run time is quadratic in it.
const (
	MaxBytes       = 1 << 20
	maxTokens      = 20_000
	maxDepth       = 32
	maxAliasValues = 4000 // total number of values that the aliases of a file may expand to
)

// Normalize returns the text of a file with \n line ends.
func Normalize(src []byte) string {
	return strings.ReplaceAll(strings.ReplaceAll(string(textfile.Decode(src)), "\r\n", "\n"), "\r", "\n")
}

// An Error reports invalid or unsupported YAML at a position.
type Error struct {
	At        Position
	Msg, Hint string
}

func (e *Error) Error() string { return fmt.Sprintf("%d:%d %s", e.At.Line, e.At.Col, e.Msg) }

// Parse parses one YAML document. All its errors have the type [*Error].
func Parse(text string) (n *Node, err error) {
	defer func() { // the third-party YAML library may panic on arbitrary input
		if r := recover(); r != nil {
			n = nil
			err = &Error{At: Position{1, 1}, Msg: fmt.Sprintf("invalid YAML (%v)", r)}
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
	if err := validateEncoding(text, tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		return nil, convertSyntaxError(err)
	}
	if len(file.Docs) > 1 && file.Docs[1].Body != nil {
		return nil, &Error{
			At:  positionOf(file.Docs[1].Body.GetToken()),
			Msg: "a second document; a file holds one scenario",
		}
	}
	if len(file.Docs) == 0 || file.Docs[0].Body == nil || file.Docs[0].Body.Type() == ast.CommentType {
		return nil, &Error{At: Position{1, 1}, Msg: "the file is empty", Hint: "a scenario starts with version: 1"}
	}
	c := &converter{unmask: unmask, anchors: map[string]*Node{}}
	for line := range strings.SplitSeq(masked, "\n") {
		c.lines = append(c.lines, []rune(line))
	}
	return c.convert(file.Docs[0].Body, 0)
}

// validateText rejects input that is too large, is not text, or is indented with tabs. It runs before the lexer.
func validateText(text string) error {
	if len(text) > MaxBytes {
		return &Error{
			At:  Position{1, 1},
			Msg: fmt.Sprintf("the file has %d bytes; the limit is %d", len(text), MaxBytes),
		}
	}
	line := 1
	col := 1
	indenting := true
	for _, r := range text {
		switch {
		case (r < ' ' && r != '\n' && r != '\t') || r == 0x7f:
			return &Error{
				At:   Position{line, col},
				Msg:  fmt.Sprintf("not a text file: control character 0x%02x", r),
				Hint: textfile.Remedy,
			}
		case r == '\t' && indenting:
			return &Error{At: Position{line, col}, Msg: "a tab in the indentation", Hint: "YAML indents with spaces"}
		}
		indenting = r == '\n' || (indenting && unicode.IsSpace(r))
		col++
		if r == '\n' {
			line++
			col = 1
		}
	}
	return nil
}

// validateEncoding rejects a byte that is not UTF-8, unless it is in a comment. The lexer has replaced such bytes.
func validateEncoding(text string, tokens token.Tokens) error {
	damaged := slices.IndexFunc(tokens, func(t *token.Token) bool {
		return t.Type != token.CommentType && strings.ContainsRune(t.Value, utf8.RuneError)
	})
	if damaged < 0 || utf8.ValidString(text) {
		return nil
	}

	at := positionOf(tokens[damaged])
	for i, line := range strings.Split(text, "\n") {
		if i+1 >= at.Line && !utf8.ValidString(line) {
			at = Position{i + 1, slices.Index([]rune(line), utf8.RuneError) + 1}
			break
		}
	}
	return &Error{At: at, Msg: "the text is not UTF-8", Hint: textfile.Remedy}
}

// validateTokens rejects input with too many tokens or too much nesting for the parser, and YAML tags and directives.
func validateTokens(tokens token.Tokens) error {
	if len(tokens) > maxTokens {
		return &Error{
			At:  positionOf(tokens[maxTokens]),
			Msg: fmt.Sprintf("the file is too large: more than %d YAML tokens", maxTokens),
		}
	}
	depth := 0
	lineDepth := 0
	line := 0
	for _, t := range tokens {
		if t.Position.Line != line {
			line = t.Position.Line
			lineDepth = 0
		}
		switch t.Type {
		case token.MappingStartType, token.SequenceStartType:
			depth++
		case token.MappingEndType, token.SequenceEndType:
			depth--
		case token.SequenceEntryType, token.MappingKeyType, token.TagType, token.AnchorType:
			lineDepth++
		}
		if depth > maxDepth || lineDepth > maxDepth || t.Position.IndentLevel > maxDepth {
			return &Error{At: positionOf(t), Msg: fmt.Sprintf("nested deeper than %d levels", maxDepth)}
		}
		switch t.Type {
		case token.TagType, token.DirectiveType:
			return &Error{At: positionOf(t), Msg: "YAML tags and directives are not supported"}
		}
	}
	return nil
}

func positionOf(t *token.Token) Position {
	if t == nil || t.Position == nil {
		return Position{1, 1}
	}
	return Position{max(1, t.Position.Line), max(1, t.Position.Column)}
}

// convertSyntaxError converts an error of the YAML library to an [*Error].
func convertSyntaxError(err error) error {
	var y yaml.Error
	if errors.As(err, &y) {
		hint := ""
		// the library may report this error on the line before its cause
		if strings.Contains(y.GetMessage(), "mapping value is not allowed") {
			hint = "check the indentation of this line and the next, and quote text that contains a colon"
		}
		return &Error{At: positionOf(y.GetToken()), Msg: punctuationUnmasker.Replace(y.GetMessage()), Hint: hint}
	}
	return &Error{At: Position{1, 1}, Msg: err.Error()}
}

// A converter turns the YAML library's syntax tree into a tree of [Node]. It replaces each alias with a copy of the
// anchored value.
type converter struct {
	// lines holds the text that was parsed.
	lines [][]rune
	// unmask restores the punctuation of variable references; see [maskReferences].
	unmask func(string) string
	// anchors maps the name of each YAML anchor seen so far to its value.
	anchors map[string]*Node
	// expandedValues and expandedBytes count the values and bytes that all aliases have expanded to so far.
	expandedValues, expandedBytes int
}

// convert converts the syntax node a, which is nested depth levels deep, to a [Node].
func (c *converter) convert(a ast.Node, depth int) (*Node, error) {
	if depth > maxDepth {
		return nil, &Error{At: positionOf(a.GetToken()), Msg: fmt.Sprintf("nested deeper than %d levels", maxDepth)}
	}
	n := &Node{At: positionOf(a.GetToken())}
	switch a := a.(type) {
	case *ast.MappingNode:
		return n, c.fillMapping(n, a, depth)
	case *ast.AnchorNode:
		n, err := c.convert(a.Value, depth)
		if err == nil {
			c.anchors[a.Name.GetToken().Value] = n
			n.UsesAnchor = true
		}
		return n, err
	case *ast.AliasNode:
		return c.expandAlias(a.Value.GetToken().Value, n.At, depth)
	case *ast.SequenceNode:
		n.Kind = List
		n.FlowStyle = a.IsFlowStyle
		n.At = positionOf(a.Start)
		if a.End != nil {
			n.End = positionOf(a.End)
		}
		for _, v := range a.Values {
			item, err := c.convert(v, depth+1)
			if err != nil {
				return nil, err
			}
			n.Items = append(n.Items, item)
		}
		return n, nil
	case *ast.NullNode:
		n.Kind = Null
		return n, nil
	case *ast.LiteralNode:
		n.At = positionOf(a.Start)
		n.Text = c.unmask(a.Value.Value)
		return n, nil
	case ast.ScalarNode:
		t := a.GetToken()
		n.Text = t.Value
		n.Raw = strings.TrimSpace(t.Origin)
		if strings.Contains(n.Raw, "\n") {
			n.Raw = ""
		}
		n.At = c.startOf(n.Raw, n.At)
		if s, ok := a.(*ast.StringNode); ok {
			n.Text = s.Value
		}
		n.Text = c.unmask(n.Text)
		n.Raw = c.unmask(n.Raw)
		return n, nil
	}
	return nil, &Error{
		At:  n.At,
		Msg: fmt.Sprintf("%s is not supported in scenarios", strings.ToLower(a.Type().String())),
	}
}

// startOf returns the position of the scalar raw, which the YAML library has reported at the position at. The library
// moves an unquoted scalar to the right by the number of spaces that end its line.
func (c *converter) startOf(raw string, at Position) Position {
	if at.Line > len(c.lines) {
		return at
	}
	line, scalar := c.lines[at.Line-1], []rune(raw)
	for i := min(at.Col-1, len(line)-len(scalar)); i >= 0 && raw != ""; i-- {
		if slices.Equal(line[i:i+len(scalar)], scalar) {
			at.Col = i + 1
			break
		}
	}
	return at
}

// expandAlias returns a copy of an anchored value. The copy has the position of the alias, and the nodes inside it keep
// their positions in the anchored value.
func (c *converter) expandAlias(name string, at Position, depth int) (*Node, error) {
	anchored, ok := c.anchors[name]
	if !ok {
		hint := cmp.Or(nearest.Hint(name, slices.Sorted(maps.Keys(c.anchors))),
			"define &"+name+" earlier in this file, outside the value that uses it")
		return nil, &Error{At: at, Msg: "unknown anchor " + strconv.Quote(name), Hint: hint}
	}
	anchored.EachNode(func(n *Node) {
		c.expandedValues++
		c.expandedBytes += len(n.Text)
		for _, e := range n.Keys {
			c.expandedBytes += len(e.Key)
		}
	})
	if c.expandedValues > maxAliasValues || c.expandedBytes > MaxBytes || depth+anchored.height() > maxDepth {
		msg := fmt.Sprintf("aliases expand to more than %d values, %d bytes or %d levels",
			maxAliasValues, MaxBytes, maxDepth)
		return nil, &Error{At: at, Msg: msg}
	}
	n := anchored.Clone()
	n.At = at
	n.Raw = "*" + name
	n.FlowStyle = false
	return n, nil
}

// fillMapping converts the entries of the mapping a and stores them in n. It expands merge keys (<<).
func (c *converter) fillMapping(n *Node, a *ast.MappingNode, depth int) error {
	n.Kind = Mapping
	n.FlowStyle = a.IsFlowStyle
	if a.IsFlowStyle && a.Start != nil {
		n.At = positionOf(a.Start)
	}
	if a.End != nil {
		n.End = positionOf(a.End)
	}
	var merged []*Node
	for i, v := range a.Values {
		key, ok := v.Key.(ast.ScalarNode)
		if t := v.Key.Type(); !ok || t == ast.AnchorType || t == ast.AliasType {
			return &Error{At: positionOf(v.GetToken()), Msg: "a key must be a plain word"}
		}
		value, err := c.convert(v.Value, depth+1)
		if err != nil {
			return err
		}
		name := key.GetToken()
		e := Entry{Key: c.unmask(name.Value), At: positionOf(name), ColonPosition: positionOf(v.Start), Value: value}
		if i == 0 && !n.FlowStyle {
			n.At = e.At
		}
		switch {
		case v.Key.Type() != ast.MergeKeyType:
			n.Keys = append(n.Keys, e)
		case value.Kind == List:
			merged = append(merged, value.Items...)
			n.UsesAnchor = true
		default:
			merged = append(merged, value)
			n.UsesAnchor = true
		}
	}
	// Add the entries of the merge keys (<<). The mapping's own keys take precedence, and an earlier merged mapping
	// takes precedence over a later one.
	for _, m := range merged {
		if m.Kind != Mapping {
			return &Error{At: m.At, Msg: "<< merges mappings, and this is " + m.Kind.String()}
		}
		added := slices.DeleteFunc(slices.Clone(m.Keys), func(e Entry) bool { return n.Entry(e.Key) != nil })
		n.Keys = append(n.Keys, added...)
	}
	return nil
}

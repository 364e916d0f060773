package factcheck

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/run"
)

// TestFalsifiedResultsAreCaught changes one field of a true result at a time. If the screen then differs, the check
// must object. That also shows that no such line of the screen escapes the check.
func TestFalsifiedResultsAreCaught(t *testing.T) {
	runs := readArchives(t, "testdata/*.tar.zst")
	random := rand.New(rand.NewPCG(1, 1))

	for _, name := range slices.Sorted(maps.Keys(runs)) {
		t.Run(name, func(t *testing.T) {
			raw := mustRead(t, runs[name])
			res := judgeRun(t, runs[name])
			trueScreen := screenOf(t, res)
			trueStatements := statementsOf(t, res)

			numCaught := 0
			for _, field := range factsOf(&res) {
				original := reflect.ValueOf(field.Interface())
				falsify(field, random)

				if screen := screenOf(t, res); screen != trueScreen {
					outcome := checkAll(raw, without(statementsOf(t, res), trueStatements))
					if outcome.untrue == nil && outcome.unread == nil {
						t.Errorf("missed %v in place of %v: %s", field, original, changedLines(screen, trueScreen))
					}
					numCaught += min(len(outcome.untrue), 1)
				}
				field.Set(original)
			}

			t.Logf("%d falsified facts were found false", numCaught)
			if numCaught < 5 {
				t.Error("too few fields of the result reach the screen")
			}
		})
	}
}

// layoutFields select what is printed and where to read on. They state nothing about the run.
var layoutFields = []string{"Rank", "Omitted", "FirstLog"}

// factsOf returns the numbers and strings in the parts of a result that the check covers.
func factsOf(res *run.Result) (fields []reflect.Value) {
	const maxElements = 12

	var visit func(reflect.Value)
	visit = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer:
			visit(v.Elem())
		case reflect.Struct:
			for field, value := range v.Fields() {
				if !slices.Contains(layoutFields, field.Name) {
					visit(value)
				}
			}
		case reflect.Slice:
			for i := range min(v.Len(), maxElements) {
				visit(v.Index(i))
			}
		case reflect.Int, reflect.Int64, reflect.Uint64, reflect.Float64, reflect.String:
			if !v.IsZero() {
				fields = append(fields, v)
			}
		}
	}

	parts := []any{res.Story, res.Failovers, &res.Why}
	if len(res.Durability.Lost) > 0 {
		parts = append(parts, &res.Durability.Acknowledged, &res.Durability.Losses)
	}
	if conflicts := res.Consistency.Violations; len(conflicts) > 0 {
		parts = append(parts, &conflicts[0].Label)
	}
	for _, part := range parts {
		visit(reflect.ValueOf(part))
	}
	return fields
}

// opposites maps a role or a name to one that cannot be true if the first is.
var opposites = map[string]string{
	"leader":                  "former_leader",
	"follower":                "leader",
	"lost acknowledged write": "phantom value",
	"lost append":             "split brain",
	"stale read":              "lost acknowledged write",
	"lost update":             "phantom value",
	"phantom value":           "stale read",
}

var number = regexp.MustCompile(`\d+(?:\.\d+)?`)

// falsify changes a count by one, a time by a tenth, and in a text a role, a name or the first digit of one number.
func falsify(field reflect.Value, random *rand.Rand) {
	switch {
	case field.CanInt() && field.Int() >= millisecond:
		field.SetInt(field.Int() - field.Int()/10)
	case field.CanInt():
		field.SetInt(field.Int() + 1)
	case field.CanUint():
		field.SetUint(field.Uint() + 1)
	case field.CanFloat():
		field.SetFloat(field.Float() + 1)
	case opposites[field.String()] != "":
		field.SetString(opposites[field.String()])
	case strings.ContainsAny(field.String(), "0123456789"):
		text := field.String()
		numbers := number.FindAllStringIndex(text, -1)
		i := numbers[random.IntN(len(numbers))][0]
		field.SetString(text[:i] + strconv.Itoa(int(text[i]-'0')%9+1) + text[i+1:])
	}
}

func without(statements, known []statement) []statement {
	return filter(statements, func(st statement) bool {
		return !slices.ContainsFunc(known, func(other statement) bool { return reflect.DeepEqual(st, other) })
	})
}

func changedLines(screen, original string) []string {
	return filter(strings.Split(screen, "\n"), func(line string) bool { return !strings.Contains(original, line) })
}

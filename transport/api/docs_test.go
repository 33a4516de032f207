package api

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dustin/go-humanize"

	"signalbox/appliance/agent/command"
	"signalbox/transport/api/openapi"
)

var update = flag.Bool("update", false, "regenerate docs/openapi.json and docs/reference/api-reference.md")

const regenerate = "go test ./transport/api -run TestDocs -update"

func TestDocs(t *testing.T) {
	t.Parallel()
	doc := OpenAPI()
	text, err := json.MarshalIndent(doc, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	// Innermost objects and lists go on one line, which halves the file and its diffs.
	lineBreak := regexp.MustCompile(`\n *`)
	text = regexp.MustCompile(`\{\n[^{}]*\}|\[\n[^{}\]]*\]`).ReplaceAllFunc(text, func(leaf []byte) []byte {
		return lineBreak.ReplaceAll(leaf, []byte(" "))
	})
	for name, want := range map[string]string{"docs/openapi.json": string(text) + "\n", "docs/reference/api-reference.md": renderReference(doc)} {
		if *update {
			if err := os.WriteFile("../../"+name, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile("../../" + name); err != nil || string(got) != want {
			t.Errorf("%s differs from the route table; run: %s", name, regenerate)
		}
	}
}

func renderReference(doc *openapi.Document) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# API reference\n\n<!-- Generated from openapi.json: %s -->\n\n", regenerate)
	b.WriteString("Paths are below `/api/v1`. [REST API](api.md) explains permissions, errors, pages and streams. `?` marks an optional field.\n")
	for _, tag := range doc.Tags {
		fmt.Fprintf(&b, "\n## %s\n", tag.Name)
		for _, path := range slices.Sorted(maps.Keys(doc.Paths)) {
			for _, method := range []string{"get", "post", "put", "patch", "delete"} {
				if op := doc.Paths[path][method]; op != nil && op.Tags[0] == tag.Name {
					fmt.Fprintf(&b, "\n### `%s %s`\n\n", strings.ToUpper(method), path)
					renderOperation(&b, op)
				}
			}
		}
	}
	renderArrays(&b)
	b.WriteString("\n## Actions\n\n| Action | Target type | Role | Redelivered | |\n|---|---|---|---|---|\n")
	for _, a := range command.Actions() {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", a.Name, a.TargetType, a.Role, cmp.Or(when(a.Redeliverable, "yes"), "no"), a.Doc)
	}
	b.WriteString("\n## Schemas\n")
	for _, name := range slices.Sorted(maps.Keys(doc.Components.Schemas)) {
		s := doc.Components.Schemas[name]
		fmt.Fprintf(&b, "\n### %s object\n\n%s", name, when(s.AdditionalProperties != nil, "Unknown fields are refused.\n\n"))
		for _, field := range renderFields(s) {
			fmt.Fprintf(&b, "- %s\n", field)
		}
	}
	return b.String()
}

func returnsArray(rt route) bool {
	return rt.op.response != nil && openapi.NewSchemas().Of(rt.op.response, openapi.InResponse).Items != nil
}

func renderArrays(b *strings.Builder) {
	b.WriteString("\n## Routes that return arrays\n\n| Route | [Cut](api.md#arrays) at |\n|---|---|\n")
	table := routes()
	slices.SortStableFunc(table, func(x, y route) int { return cmp.Compare(x.path, y.path) })
	for _, rt := range table {
		if returnsArray(rt) {
			fmt.Fprintf(b, "| `%s %s` | %s |\n", rt.method, rt.path, cmp.Or(rt.cutAt, "never"))
		}
	}
}

func TestArraysWithALimitSayWhereTheyAreCut(t *testing.T) {
	t.Parallel()
	isLimit := func(p openapi.Parameter) bool { return p.Name == "limit" }
	for _, rt := range routes() {
		if returnsArray(rt) && rt.cutAt == "" && slices.ContainsFunc(rt.describeParameters(openapi.NewSchemas()), isLimit) {
			t.Errorf("%s needs cutAt, and its handler must announce the cut", rt.at)
		}
	}
}

func renderOperation(b *strings.Builder, op *openapi.Operation) {
	p := op.Permission
	permission := joinNonEmpty(", ", p.Role, when(p.Scope != "", "`"+p.Scope+"`"), when(p.AllProjects, "all projects"), when(p.BulkLimit, "bulk rate limit"))
	// Links start from openapi.json, which is one folder up.
	about := strings.ReplaceAll(joinNonEmpty(" ", op.Summary+".", op.Description), "](", "](../")
	fmt.Fprintf(b, "%s\n\n- Permission: %s\n", about,
		cmp.Or(when(p.AdminSocket, "admin socket only"), when(len(op.Security) == 0, "none"), permission, "any credential"))
	heading := "- Query:\n"
	for _, q := range op.Parameters {
		if q.In == inQuery {
			fmt.Fprintf(b, "%s  - %s\n", heading, renderField(q.Name, q.Required, q.Schema, q.Description))
			heading = ""
		}
	}
	if body := op.RequestBody; body != nil {
		fmt.Fprintf(b, "- Body: %s\n", joinNonEmpty(", ", renderContent(body.Content), when(!body.Required, "optional"),
			when(body.MaxBytes > 8<<10, "up to "+humanize.IBytes(uint64(body.MaxBytes)))))
	}
	for _, status := range slices.Sorted(maps.Keys(op.Responses)) {
		if r := op.Responses[status]; r.Ref == "" {
			fmt.Fprintf(b, "- Response %s\n", joinNonEmpty(": ", status, renderContent(r.Content)))
		}
	}
}

func renderContent(content map[string]openapi.Media) string {
	var forms []string
	for _, mediaType := range slices.Sorted(maps.Keys(content)) {
		forms = append(forms, renderType(content[mediaType].Schema)+when(mediaType != mediaJSON, " as `"+mediaType+"`"))
	}
	return strings.Join(forms, "; ")
}

func renderFields(s *openapi.Schema) []string {
	return each(s.PropertyOrder, func(name *string) string {
		return renderField(*name, slices.Contains(s.Required, *name), s.Properties[*name], s.Properties[*name].Description)
	})
}

func renderField(name string, required bool, s *openapi.Schema, description string) string {
	return joinNonEmpty(". ", "`"+name+"`"+when(!required, "?")+": "+renderType(s), description)
}

func renderType(s *openapi.Schema) string {
	name := joinNonEmpty("", append([]string{s.Type}, s.Types[:min(1, len(s.Types))]...)...)
	switch {
	case s.Ref != "":
		name = strings.TrimPrefix(s.Ref, openapi.SchemaPrefix)
		name = fmt.Sprintf("[%s](#%s-object)", name, strings.ToLower(name))
	case s.AnyOf != nil:
		name = strings.Join(each(s.AnyOf, func(s **openapi.Schema) string { return renderType(*s) }), " or ")
	case s.Enum != nil:
		name = strings.Join(each(s.Enum, func(v *any) string { return fmt.Sprintf("`%v`", *v) }), ", ")
	case s.Items != nil:
		name = "array of " + renderType(s.Items)
	case s.Properties != nil:
		name = "{" + strings.Join(renderFields(s), "; ") + "}"
	case s.AdditionalProperties != nil:
		name = "map of " + renderType(s.AdditionalProperties)
	case name == "string":
		name = cmp.Or(s.Format, name)
	}
	return joinNonEmpty(", ", cmp.Or(name, "JSON")+when(s.Types != nil, " or null"), renderRange(s.Minimum, s.Maximum, ""),
		renderRange(s.MinLength, s.MaxLength, " characters"), renderRange(s.MinItems, s.MaxItems, " items"),
		when(s.Extra != nil, fmt.Sprintf("up to %v bytes", s.Extra["x-max-bytes"])))
}

func renderRange[T int | float64](low, high *T, unit string) string {
	switch {
	case low != nil && high != nil:
		return fmt.Sprintf("%d to %d%s", int64(*low), int64(*high), unit)
	case low != nil:
		return fmt.Sprintf("at least %d%s", int64(*low), unit)
	case high != nil:
		return fmt.Sprintf("up to %d%s", int64(*high), unit)
	}
	return ""
}

func when(condition bool, s string) string {
	if condition {
		return s
	}
	return ""
}

func joinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}

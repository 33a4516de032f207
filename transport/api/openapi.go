package api

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"signalbox/appliance/access"
	"signalbox/transport"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/openapi"
	"signalbox/transport/api/shape"
)

func openAPIRoutes() []route {
	return section{title: "Server", where: anywhere, readers: access.Viewer}.of(
		route{at: "GET /openapi.json", id: "getOpenAPI", op: noInput[json.RawMessage]((*API).getOpenAPI),
			about: "Get the OpenAPI 3.1 description of this API."},
	)
}

func (a *API) getOpenAPI(*call) (json.RawMessage, error) { return a.openAPI() }

// describeOnce renders the document at its first request, with the path prefix under which a proxy serves it.
func (a *API) describeOnce() func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		doc := OpenAPI()
		if a.opts.URLIsPublic {
			public, err := url.Parse(a.opts.URL())
			if err != nil {
				return nil, err
			}
			doc.Servers[0].URL = strings.TrimRight(public.EscapedPath(), "/") + Prefix
		}
		return transport.EncodeJSON(doc)
	})
}

// errorMeanings describes the statuses of errors.
var errorMeanings = map[int]string{
	400: "The filter is invalid.",
	401: "The API key is missing, wrong, revoked or expired.",
	403: "The key lacks a permission (forbidden), or the address is not allowed (ip_denied).",
	404: "Something that the request names does not exist, or its plane is turned off.",
	409: "The request conflicts with the current state.",
	410: "What the request asks for is no longer available.",
	413: "The body is too large.",
	422: "A field broke a rule, and nothing changed. detail is an array of {type, loc, msg, input}.",
	426: "The route speaks WebSocket only.",
	429: "A rate limit is used up; see Retry-After.",
	502: "The agent reported an error.",
	503: "The server is busy or stopping (unavailable), or the agent is offline and its command is kept (agent_offline).",
	504: "A peer did not respond in time.",
}

// OpenAPI describes the route table.
func OpenAPI() *openapi.Document {
	schemas := openapi.NewSchemas()
	doc := &openapi.Document{
		OpenAPI: "3.1.0",
		Info: map[string]string{"title": "Signalbox", "version": "1",
			"description": "The REST API for task queues, rooms, the archive and administration. Responses may gain fields."},
		Servers: []openapi.Server{{URL: Prefix}},
		Paths:   map[string]map[string]*openapi.Operation{},
		Components: openapi.Components{
			SecuritySchemes: map[string]map[string]string{"apiKey": {"type": "http", "scheme": "bearer", "bearerFormat": "z4k_..."}},
			Headers: map[string]openapi.Parameter{
				shape.IgnoredFieldsHeader: {Description: "Unknown body fields and query parameters", Schema: &openapi.Schema{Type: "string"}},
				shape.TruncatedHeader:     {Description: "`true` if the array was cut at its limit", Schema: &openapi.Schema{Type: "string"}},
				cursorHeader:              {Description: "Where the stream starts", Schema: &openapi.Schema{Type: "string"}},
			},
			Responses: map[string]openapi.Response{},
			Schemas:   schemas.Named,
		},
	}
	envelope := map[string]openapi.Media{mediaJSON: {Schema: schemas.Of(typeOf[transport.Envelope](), openapi.InResponse)}}
	for status, meaning := range errorMeanings {
		doc.Components.Responses["Error"+strconv.Itoa(status)] = openapi.Response{Description: meaning, Content: envelope}
	}
	doc.Components.Responses["Error"] = openapi.Response{Description: "An internal error.", Content: envelope}
	table := append(routes(), probeRoutes()...)
	for _, rt := range table {
		if tag := (openapi.Tag{Name: rt.section.title}); !slices.Contains(doc.Tags, tag) {
			doc.Tags = append(doc.Tags, tag)
		}
		if doc.Paths[rt.path] == nil {
			doc.Paths[rt.path] = map[string]*openapi.Operation{}
		}
		doc.Paths[rt.path][strings.ToLower(rt.method)] = rt.describe(schemas)
	}
	// Bodies come last, so that a type which is both sent and returned has its plain name in responses.
	for _, rt := range table {
		doc.Paths[rt.path][strings.ToLower(rt.method)].RequestBody = rt.describeBody(schemas)
	}
	return doc
}

func (rt route) describe(schemas *openapi.Schemas) *openapi.Operation {
	summary, description, _ := strings.Cut(rt.about, ". ")
	if rt.cutAt != "" {
		description = strings.TrimSpace(description + " The array is cut at " + rt.cutAt + ".")
	}
	permission := rt.permission()
	op := &openapi.Operation{
		ID: rt.id, Tags: []string{rt.section.title}, Summary: strings.TrimSuffix(summary, "."), Description: description,
		Security: []map[string][]string{{"apiKey": strings.Fields(permission.Scope)}}, Permission: permission,
		Parameters: rt.describeParameters(schemas),
		Responses:  map[string]openapi.Response{"default": {Ref: "#/components/responses/Error"}},
	}
	for _, status := range slices.Concat([]int{rt.status}, rt.also, rt.errorStatuses()) {
		if code := strconv.Itoa(status); errorMeanings[status] != "" && !rt.section.healthCheck {
			op.Responses[code] = openapi.Response{Ref: "#/components/responses/Error" + code}
		} else {
			op.Responses[code] = rt.describeResponse(schemas, status)
		}
	}
	if rt.section.healthCheck {
		op.Security = op.Security[:0]
	}
	return op
}

func (rt route) permission() openapi.Permission {
	p := openapi.Permission{AllProjects: rt.where == everywhere, AdminSocket: rt.local, BulkLimit: rt.bulk}
	if rt.where == anywhere {
		return p
	}
	p.Role = string(rt.role)
	switch {
	case rt.resource == "":
	case rt.needsWrite():
		p.Scope = access.ScopeResource(rt.resource) + ":write"
	default:
		p.Scope = access.ScopeResource(rt.resource) + ":read"
	}
	return p
}

// errorStatuses are the errors that follow from the form of a route.
func (rt route) errorStatuses() (statuses []int) {
	hasInput := strings.Contains(rt.path, "{") || rt.op.query != nil || rt.op.body != nil
	for status, possible := range map[int]bool{
		401: true, 403: true, 404: hasInput || rt.section.enabled != nil, 409: rt.write,
		413: rt.op.body != nil, 422: hasInput, 429: rt.bulk, 503: true,
	} {
		if possible && !rt.section.healthCheck {
			statuses = append(statuses, status)
		}
	}
	return statuses
}

func (rt route) describeParameters(schemas *openapi.Schemas) (list []openapi.Parameter) {
	for segment := range strings.SplitSeq(rt.path, "/") {
		if name := strings.Trim(segment, "{}"); name != segment {
			s := &openapi.Schema{Type: "string"}
			if slices.Contains(rt.uuids, name) {
				s.Format = "uuid"
			}
			list = append(list, openapi.Parameter{Name: name, In: "path", Required: true, Schema: s})
		}
	}
	if rt.op.query != nil {
		for _, f := range bind.Fields(rt.op.query) {
			s := schemas.OfField(f, openapi.InRequest)
			s.Description = ""
			list = append(list, openapi.Parameter{Name: f.Name, In: inQuery, Description: f.Doc, Required: f.Stated.Required, Schema: s})
		}
	}
	return list
}

func (rt route) describeBody(schemas *openapi.Schemas) *openapi.RequestBody {
	if rt.op.body == nil {
		return nil
	}
	use, mediaType := openapi.InRequest, mediaJSON
	if rt.lenient {
		use = openapi.InLenientRequest
	}
	if rt.multipart {
		mediaType = "multipart/form-data"
	}
	needsField := slices.ContainsFunc(bind.Fields(rt.op.body), func(f bind.Field) bool { return f.Stated.Required })
	return &openapi.RequestBody{Required: !rt.bodyOptional || needsField, MaxBytes: rt.bodyLimit(),
		Content: map[string]openapi.Media{mediaType: {Schema: schemas.Of(rt.op.body, use)}}}
}

func (rt route) describeResponse(schemas *openapi.Schemas, status int) openapi.Response {
	r := openapi.Response{Description: http.StatusText(status), Headers: map[string]openapi.Parameter{}, Content: map[string]openapi.Media{}}
	if rt.write || rt.op.query != nil {
		r.Headers[shape.IgnoredFieldsHeader] = openapi.Parameter{Ref: "#/components/headers/" + shape.IgnoredFieldsHeader}
	}
	if rt.cutAt != "" {
		r.Headers[shape.TruncatedHeader] = openapi.Parameter{Ref: "#/components/headers/" + shape.TruncatedHeader}
	}
	if status == http.StatusNoContent || status == http.StatusNotModified {
		return r
	}
	forms := map[string][]*openapi.Schema{}
	if rt.op.response != nil {
		forms[mediaJSON] = []*openapi.Schema{schemas.Of(rt.op.response, openapi.InResponse)}
	}
	for _, form := range rt.forms {
		if form.of == nil {
			forms[form.mediaType] = []*openapi.Schema{openapi.Binary()}
		}
		for _, t := range form.of {
			forms[form.mediaType] = append(forms[form.mediaType], schemas.Of(t, openapi.InResponse))
		}
	}
	for mediaType, alternatives := range forms {
		s := alternatives[0]
		if len(alternatives) > 1 {
			s = &openapi.Schema{AnyOf: alternatives}
		}
		r.Content[mediaType] = openapi.Media{Schema: s}
	}
	if forms[mediaNDJSON] != nil {
		r.Description = "A stream of JSON records, one on each line. An empty line keeps the connection alive."
		r.Headers[cursorHeader] = openapi.Parameter{Ref: "#/components/headers/" + cursorHeader}
	}
	return r
}

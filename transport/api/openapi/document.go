// Package openapi has the parts of OpenAPI 3.1 that describe the REST API, and derives JSON Schemas from Go types.
package openapi

import "github.com/google/jsonschema-go/jsonschema"

// Schema is a JSON Schema, draft 2020-12.
type Schema = jsonschema.Schema

// Document is a whole description.
type Document struct {
	OpenAPI    string                           `json:"openapi"`
	Info       map[string]string                `json:"info"`
	Servers    []Server                         `json:"servers"`
	Tags       []Tag                            `json:"tags"`
	Paths      map[string]map[string]*Operation `json:"paths"` // by path and lower-case method
	Components Components                       `json:"components"`
}

// Server is a base URL.
type Server struct {
	URL string `json:"url"`
}

// Tag names a group of operations.
type Tag struct {
	Name string `json:"name"`
}

// Components are what operations refer to.
type Components struct {
	SecuritySchemes map[string]map[string]string `json:"securitySchemes"`
	Headers         map[string]Parameter         `json:"headers"`
	Responses       map[string]Response          `json:"responses"`
	Schemas         map[string]*Schema           `json:"schemas"`
}

// Operation is one route.
type Operation struct {
	ID          string                `json:"operationId"`
	Tags        []string              `json:"tags"`
	Summary     string                `json:"summary"`
	Description string                `json:"description,omitempty"`
	Security    []map[string][]string `json:"security"`
	Permission  Permission            `json:"x-permission"`
	Parameters  []Parameter           `json:"parameters,omitempty"`
	RequestBody *RequestBody          `json:"requestBody,omitempty"`
	Responses   map[string]Response   `json:"responses"`
}

// Permission is what a caller needs. The zero value admits any credential.
type Permission struct {
	Role        string `json:"role,omitempty"`
	Scope       string `json:"scope,omitempty"`
	AllProjects bool   `json:"all_projects,omitempty"`
	AdminSocket bool   `json:"admin_socket_only,omitempty"`
	BulkLimit   bool   `json:"bulk_rate_limit,omitempty"`
}

// Parameter is a part of the path or the query. Without Name and In it is a header.
type Parameter struct {
	Ref         string  `json:"$ref,omitempty"`
	Name        string  `json:"name,omitempty"`
	In          string  `json:"in,omitempty"`
	Description string  `json:"description,omitempty"`
	Required    bool    `json:"required,omitempty"`
	Schema      *Schema `json:"schema,omitempty"`
}

// RequestBody is what an operation takes.
type RequestBody struct {
	Required bool             `json:"required"`
	MaxBytes int64            `json:"x-max-bytes,omitempty"`
	Content  map[string]Media `json:"content"`
}

// Response is one status of an operation.
type Response struct {
	Ref         string               `json:"$ref,omitempty"`
	Description string               `json:"description,omitempty"`
	Headers     map[string]Parameter `json:"headers,omitempty"`
	Content     map[string]Media     `json:"content,omitempty"`
}

// Media is a body of one media type. The schema of a stream describes each line.
type Media struct {
	Schema *Schema `json:"schema"`
}

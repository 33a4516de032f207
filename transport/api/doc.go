// Package api is the REST surface for operators (agents E.9, H) with Signalbox's own additions.
//
// One table (table.go) gives each route's permission and types. It drives the mux, the permission check, the binder, the body
// limits and the OpenAPI document. Handlers hold no rules: they call a domain service and return its result. Stored JSON passes
// through byte for byte.
//
// On the way in: the address allowlist, the credential, the project, the permission, the bulk bucket, the binder, the handler.
// The local admin socket skips the first two.
package api

// Package contract tests, over HTTP alone, how the REST API treats its input: error bodies, null versus absent, and which
// routes ignore unknown fields. The golden files in testdata hold the released behaviour; -update rewrites them.
//
// Below each route, a line reads "fields: probes => outcome". A probe is the route's valid request with one change, usually the
// value shown. "?name" is a query parameter, and $ in an outcome is the field's name. A success shows only its status. An error
// in the standard envelope is abbreviated (see abbreviate); any other is shown in full.
//
// TestStatedLimits uses the same valid requests to try the limits that the OpenAPI document states.
package contract

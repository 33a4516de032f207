// Package cli is what all commands share: the global flags, the client of the REST API, output, lists, streams and exit codes.
//
// A command checks its arguments, opens a client with [Options.Client] or, for the routes of a project, [Options.Scope], and
// prints its result with [Options.Print]:
//
//	s := opts.Scope(ctx)
//	if err := s.Do(ctx, http.MethodDelete, s.Path("brokers", id), nil, nil, nil); err != nil {
//		return err
//	}
//	return opts.Print(cli.Doc("broker_id", id).With("deleted", true), opts.Out.Line("broker %s removed", id))
//
// [RunOn] first looks up what the command's first argument names.
//
// The client uses the Unix socket in the data directory as the local administrator, or HTTP with --server and an API key.
// Results go to stdout and messages to stderr. With --json a command writes exactly one document with a schema_version;
// streams write one such object per line.
package cli

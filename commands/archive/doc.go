// Package archive has the commands that run an archive daemon, and those for daemons, routes, jobs, copies and policies.
package archive

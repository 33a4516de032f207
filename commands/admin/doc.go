// Package admin has the commands that run and maintain the server: serve, users, keys, notifications, backups and TLS.
package admin

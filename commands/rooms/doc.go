// Package rooms has the commands for rooms, their agents and the connections of those agents.
package rooms

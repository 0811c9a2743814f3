// Package locate decides where the local socket of a node is, and which node a command uses.
//
// A node creates its socket with [Listen]. A command gets an admin.Client from [Find] or [Choose].
//
//	socket*.go    the directories and names of sockets
//	listener.go   creates a socket, and again if its file disappears
//	fallback.go   the socket of a node that may not write to the usual directories
//	shared.go     finds the sockets of processes with another TMPDIR
//	service.go    recognizes the node that systemd runs
//	find.go       finds a node by its name, its id or its path
//	choose.go     which of several nodes a command uses without --node
//	successor.go  follows a node whose id, and so its socket, changes with each start
//	restart.go    lets a command that serves a port continue after a restart of its node
//	starting.go   lets commands that run at the same time wait for each other
package locate

package connections

import (
	"context"
	"database/sql"
	"io"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"kith/cluster"
)

// connectPostgres connects to the database of a member that has run "kith expose 5432". The host in the
// URL is the name of the member. LookupFunc keeps pgx from looking for it in DNS.
func connectPostgres(ctx context.Context, n *cluster.Node, url string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	config.DialFunc = n.DialContext
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	return pgx.ConnectConfig(ctx, config)
}

// openMySQL does the same for MySQL. In the name of the source, the address of the server is
// kith(MEMBER:PORT).
func openMySQL(n *cluster.Node, source string) (*sql.DB, error) {
	mysql.RegisterDialContext("kith", n.Dial)
	return sql.Open("mysql", source)
}

// newRedis does the same for Redis. The address is MEMBER:PORT.
func newRedis(n *cluster.Node, address string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: address, Dialer: n.DialContext})
}

// The database is a real server.
func TestPostgres(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	address := startPostgres(t, l)
	app := l.node("app")
	l.up("db1")
	l.expose("db1", 5432, address)
	db, err := connectPostgres(l.context(), app, "postgres://app@db1/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close(l.context())
	var caller string
	if err := db.QueryRow(l.context(), "select host(inet_client_addr())").Scan(&caller); err != nil || caller != "127.0.0.1" {
		t.Errorf("the database sees the caller %q, %v, want 127.0.0.1", caller, err)
	}
}

// startPostgres starts a new database on loopback, which trusts all local callers. Postgres does not run as
// root, so then it runs as nobody.
func startPostgres(t *testing.T, l *lab) net.Addr {
	t.Helper()
	bin, err := exec.LookPath("postgres")
	if all, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres"); err != nil && len(all) > 0 {
		bin, err = all[0], nil // Debian does not put it into PATH
	}
	if err != nil {
		t.Skip("SKIP Postgres: no tool")
	}
	if bin, err = filepath.EvalSymlinks(bin); err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "kith")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	var as *syscall.SysProcAttr
	if os.Getuid() == 0 {
		as = nobody(t, dir)
	}
	data := filepath.Join(dir, "data")
	initdb := exec.Command(filepath.Join(filepath.Dir(bin), "initdb"), "-D", data, "-U", "app", "-A", "trust", "-N", "--no-instructions")
	initdb.Dir, initdb.SysProcAttr = dir, as
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	address := reserveAddr(t)
	server := exec.Command(bin, "-D", data, "-h", "127.0.0.1", "-p", strconv.Itoa(address.Port), "-k", "", "-F")
	server.Dir, server.SysProcAttr = dir, as
	l.startServer(server, address)
	return address
}

func nobody(t *testing.T, dir string) *syscall.SysProcAttr {
	t.Helper()
	u, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(dir, int(uid), -1); err != nil {
		t.Fatal(err)
	}
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)}}
}

func TestRedis(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	address, err := net.ResolveTCPAddr("tcp", server.Addr())
	if err != nil {
		t.Fatal(err)
	}
	l := newLab(t)
	app := l.node("app")
	l.up("cache")
	l.expose("cache", 6379, address)
	db := newRedis(app, "cache:6379")
	defer db.Close()
	if err := db.Set(l.context(), "key", "value", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if got, err := server.Get("key"); got != "value" || err != nil {
		t.Errorf("the server has %q, %v", got, err)
	}
}

// The server only implements what Ping needs.
func TestMySQL(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	app, db1 := l.node("app"), l.node("db1")
	ln, err := db1.Listen(3306, "mysql")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			go answerPings(conn)
		}
	}()
	defer func() { ln.Close(); <-ended }()
	db, err := openMySQL(app, "app@kith(db1:3306)/shop")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.PingContext(l.context()); err != nil {
		t.Error(err)
	}
}

// answerPings implements the handshake of MySQL (Protocol::HandshakeV10) and accepts every command.
func answerPings(conn net.Conn) {
	defer conn.Close()
	const (
		greeting = "\x0a8.0\x00" + "\x01\x00\x00\x00" + "12345678\x00" + "\x09\x82" + "\x21" + "\x02\x00" + "\x08\x00" + "\x15" +
			"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" + "123456789012\x00" + "mysql_native_password\x00"
		ok = "\x00\x00\x00\x02\x00\x00\x00"
	)
	head := make([]byte, 4) // 3 bytes of length, and the number of the packet
	for text, number := greeting, byte(0); ; text, number = ok, head[3]+1 {
		if _, err := conn.Write(append([]byte{byte(len(text)), 0, 0, number}, text...)); err != nil {
			return
		}
		if _, err := io.ReadFull(conn, head); err != nil {
			return
		}
		if _, err := io.CopyN(io.Discard, conn, int64(head[0])|int64(head[1])<<8); err != nil {
			return
		}
	}
}

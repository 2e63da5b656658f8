# shellcheck shell=bash
# Sourced by ./test after packaging/prerequisites.sh.

# require_drivers DIR: psycopg and JDBC from the distribution, and node-postgres from npm in DIR. Debian's node-pg conflicts with other builds of Node.js.
require_drivers() {
  local missing=()
  /usr/bin/python3 -c 'import psycopg' 2>/dev/null || missing+=(python3-psycopg)
  command -v javac >/dev/null || missing+=(default-jdk-headless)
  [ -e /usr/share/java/postgresql.jar ] || missing+=(libpostgresql-jdbc-java)
  command -v npm >/dev/null || missing+=(npm)
  [ ${#missing[@]} = 0 ] || require_package "the client drivers" "${missing[@]}"
  patiently npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$1" pg@8.23.1 </dev/null >&2 || fail "npm could not install node-postgres"
  # A Node.js below a home directory may be out of reach for the tests' user.
  cp "$(node -p process.execPath)" "$1/node" || fail "cannot copy Node.js to $1"
  export NODE_PATH=$1/node_modules SANDBOX_TEST_NODE=$1/node
}

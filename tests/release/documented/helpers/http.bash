# Usage: [HOST=NAME] [BODY=FILE] bash http.bash PORT STATUS PATH [HEADER]
# Sends a GET request, or with BODY a POST request. Prints the body of the response, and fails unless
# it has that status, which can be alternatives such as 200|302.
set -e
exec 3<> "/dev/tcp/127.0.0.1/$1"
if [[ -n $BODY ]]; then method=POST; else method=GET; fi
{
    printf '%s\r\n' "$method $3 HTTP/1.0" "Host: ${HOST:-localhost}:$1" "${4:-Accept: */*}" \
        "Content-Length: $(wc -c < "${BODY:-/dev/null}")" ''
    cat "${BODY:-/dev/null}"
} >&3
read -r _ status _ <&3
while read -r line <&3 && [[ $line != $'\r' ]]; do :; done
cat <&3
[[ $status =~ ^($2)$ ]] || { echo "the status is $status, expected $2" >&2; exit 1; }

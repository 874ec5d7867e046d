#include "build.h"

// #embed is a C23 feature, but Clang supports it in every C mode.
#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char nginx_routes[] = {
#embed "../../../deployment/nginx/parley.routes"
    , 0};
static const unsigned char nginx_tls[] = {
#embed "../../../deployment/nginx/parley.tls"
    , 0};
static const unsigned char alerts[] = {
#embed "../../../deployment/monitoring/alerts.yml"
    , 0};

const char *template_nginx_routes(void) { return (const char *)nginx_routes; }
const char *template_nginx_tls(void) { return (const char *)nginx_tls; }
const char *template_alerts(void) { return (const char *)alerts; }

// The files of deployment/ that `parley cluster init` adapts to a cluster.
#pragma once

const char *template_nginx(void);
const char *template_nginx_tls(void);
const char *template_alerts(void);

// Written by scripts/clients.py from the files in clients/. Do not edit.
BEGIN("/clients/javascript/routes.js")
#embed "../../../clients/javascript/routes.js"
END

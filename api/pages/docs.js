// The explorer's scripts are Swagger UI's, taken in when coordd was built; this starts them.
SwaggerUIBundle({
	url: new URL('openapi.json', location.href).href,
	dom_id: '#explorer',
	tryItOutEnabled: true,
	persistAuthorization: true,
	validatorUrl: null, // nothing outside is asked
});

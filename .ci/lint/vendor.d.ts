// Globals of transport/console/asset/vendor.
declare const htmx: any;
declare const uPlot: any;
